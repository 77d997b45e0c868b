import { describe, expect, it } from 'vitest'
import { joinedSplits, piecesOf, textSplits } from '../../../../src/rdd/plan/inputs/text-splits.ts'

describe('text splits', () => {
  const sizes = (blocks: readonly number[], minPartitions: number): number[][] => {
    const given = blocks.map((bytes, block) => ({
      fileId: 'f',
      path: '/f',
      block,
      blockId: `b${block}`,
      bytes,
    }))
    const splits = textSplits(given, minPartitions)
    return given.map(({ blockId, bytes }) => {
      const ofBlock = splits.filter(split => split.blockId === blockId)
      expect(ofBlock[0]!.start).toBe(0)
      expect(ofBlock.at(-1)!.end).toBe(bytes)
      for (const [i, { start }] of ofBlock.slice(1).entries()) expect(start).toBe(ofBlock[i]!.end)
      return ofBlock.map(({ start, end }) => end - start)
    })
  }

  it('number minPartitions and have about the same size', () => {
    expect(sizes([3200, 3200, 1000], 8)).toEqual([[800, 800, 800, 800], [1066, 1067, 1067], [1000]])
    expect(sizes([100], 4)).toEqual([[25, 25, 25, 25]])
  })

  it("include a file's tail block in its last split, also when small splits are joined", () => {
    const file = (fileId: string) => {
      const tail = { blockId: `${fileId}-tail`, bytes: 5 }
      return { fileId, path: `/${fileId}`, block: 0, blockId: fileId, bytes: 100, tail }
    }
    const pieces = (split: Parameters<typeof piecesOf>[0]) =>
      piecesOf(split).map(({ blockId, block, start, end }) => `${blockId} ${block}: ${start}-${end}`)
    const splits = textSplits([file('a'), file('b')], 4)
    expect(splits.map(pieces)).toEqual([
      ['a 0: 0-50'],
      ['a 0: 50-100', 'a-tail 1: 0-5'],
      ['b 0: 0-50'],
      ['b 0: 50-100', 'b-tail 1: 0-5'],
    ])
    expect(pieces(joinedSplits([splits[1]!, splits[2]!, splits[3]!]))).toEqual(
      splits.slice(1).flatMap(pieces),
    )
  })

  it('exceed minPartitions if one split would be much larger than the others', () => {
    expect(sizes([3200, 100], 2)).toEqual([[1600, 1600], [100]])
  })

  it('are entire blocks if there are at least minPartitions blocks', () => {
    expect(sizes([100, 100, 80, 0], 2)).toEqual([[100], [100], [80], [0]])
  })

  it('are not smaller than a byte', () => {
    expect(sizes([3, 0], 8)).toEqual([[1, 1, 1], [0]])
  })
})

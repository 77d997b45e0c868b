import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { lineChunks } from '../../../../src/rdd/engine/text/line-chunks.ts'
import { firstByteOf, TextLines } from '../../../../src/rdd/task/blocks/text-lines.ts'
import { TaskMemory } from '../../../../src/rdd/task/task-memory.ts'
import { collect, MemoryPorts, PlanMaker } from './plan-support.ts'

/** The reference: lines end with \n or \r\n, and the last one may have no terminator. */
function naiveLines(text: string): string[] {
  const lines = text.split('\n')
  if (lines.at(-1) === '') lines.pop()
  return lines.map(line => (line.endsWith('\r') ? line.slice(0, -1) : line))
}

async function read(
  bytes: Uint8Array,
  cuts: readonly number[],
  options: { chunkBytes: number; asynchronous: boolean; gathered?: boolean },
  ports = new MemoryPorts({ blocks: { block: bytes }, ...options }),
): Promise<unknown[][]> {
  const maker = new PlanMaker()
  const bounds = [0, ...cuts.map(cut => cut % (bytes.length + 1)).sort((a, b) => a - b), bytes.length]
  const splits = bounds.slice(1).map((end, i) => ({
    fileId: 'file',
    block: 0,
    blockId: 'block',
    start: bounds[i]!,
    end,
    blockBytes: bytes.length,
  }))
  const parent = maker.node({ op: 'textFile', path: '/text', partitions: splits.length, splits })
  const fn = maker.fn((lines: Iterable<string>) => lines)
  const steps = options.gathered === true ? [{ op: 'mapPartitions' as const, fn }] : []
  maker.node({ op: 'steps', partitions: splits.length, parent, steps })
  return collect(maker, ports)
}

const text = fc.oneof(
  fc
    .array(fc.constantFrom('a', 'bc', '\n', '\r', '\r\n', 'ä', '€', '😀', ' '), { maxLength: 60 })
    .map(parts => parts.join('')),
  fc.string(),
)

describe('text lines', () => {
  it('every line is read once, by the split in which it begins, whatever the splits and chunks', async () => {
    const cuts = fc.array(fc.nat(), { maxLength: 5 })
    const chunkBytes = fc.integer({ min: 1, max: 20 })
    await fc.assert(
      fc.property(
        text,
        cuts,
        chunkBytes,
        fc.boolean(),
        fc.boolean(),
        async (content, at, size, asynchronous, gathered) => {
          const bytes = Buffer.from(content)
          const partitions = await read(bytes, at, { chunkBytes: size, asynchronous, gathered })
          deepStrictEqual(partitions.flat(), naiveLines(bytes.toString()))
          const starts = lineStarts(bytes)
          const bounds = [0, ...at.map(cut => cut % (bytes.length + 1)).sort((a, b) => a - b), bytes.length]
          deepStrictEqual(
            partitions.map(lines => lines.length),
            bounds
              .slice(1)
              .map((end, i) => starts.filter(start => start >= bounds[i]! && start < end).length),
          )
        },
      ),
      { numRuns: 300 },
    )
  })

  it("a task reads little beyond the end of its split's last line", async () => {
    const bytes = Buffer.from('a line of text\n'.repeat(100_000))
    const cuts = [200_000, 300_000, 400_000]
    for (const asynchronous of [true, false]) {
      for (const gathered of [true, false]) {
        const options = { chunkBytes: 10_000, asynchronous, gathered }
        const ports = new MemoryPorts({ blocks: { block: bytes }, ...options })
        await read(bytes, cuts, options, ports)
        expect(ports.readBytes - bytes.length, JSON.stringify(options)).toBeLessThan(4 * 10_000)
      }
    }
  })

  it('invalid UTF-8 becomes U+FFFD and never swallows a line end', async () => {
    const bytes = Buffer.from([0x61, 0xff, 0x0a, 0xe2, 0x82, 0x0a, 0x62])
    deepStrictEqual(await read(bytes, [], { chunkBytes: 4, asynchronous: false }), [
      ['a\ufffd', '\ufffd', 'b'],
    ])
  })

  it('splits text at line ends into pieces of about 64 KiB, and keeps longer lines intact', () => {
    const lines = Array.from({ length: 3000 }, (_, i) => `${i} ${'x'.repeat(i % 100)}`)
    lines.splice(1500, 0, 'y'.repeat(200_000))
    const bytes = Buffer.from(lines.join('\n'))
    const reader = new TextLines(
      { start: 0, end: bytes.length },
      new TaskMemory(1 << 30).reservation('textFile'),
    )
    const pieces = [...reader.push(bytes), ...reader.end()].map(String)
    expect(pieces.join('')).toBe(bytes.toString())
    for (const piece of pieces.slice(0, -1)) expect(piece.endsWith('\n')).toBe(true)
    expect(pieces.filter(piece => piece.length > 65_536).length).toBe(1)
    expect(pieces.length).toBeLessThan(10)
  })

  it('splits at the same offsets regardless of the chunk size of a block', () => {
    const bytes = Buffer.from(Array.from({ length: 40_000 }, (_, i) => `line ${i}`).join('\n'))
    const cutBy = (chunkBytes: number): number[] => {
      const range = { start: 100, end: bytes.length }
      const reader = new TextLines(range, new TaskMemory(1 << 30).reservation('textFile'))
      const sizes: number[] = []
      for (let at = firstByteOf(range); at < bytes.length;) {
        const next = Math.min(at - (at % chunkBytes) + chunkBytes, bytes.length)
        for (const piece of reader.push(bytes.subarray(at, next))) sizes.push(piece.length)
        at = next
      }
      return [...sizes, ...[...reader.end()].map(piece => piece.length)]
    }
    expect(cutBy(262_144)).toEqual(cutBy(65_536))
    expect(cutBy(65_536).length).toBeGreaterThan(5)
  })

  it("reading stops at the newline that ends the split's last line", async () => {
    const bytes = Buffer.from('one\ntwo\nthree\nfour\n')
    const range = { start: 1, end: 5 }
    const reader = new TextLines(range, new TaskMemory(1 << 30).reservation('textFile'))
    let last = 0
    function* byteByByte(start: number, end: number): Generator<Uint8Array> {
      for (last = start; last < end; last++) yield bytes.subarray(last, last + 1)
    }
    const pieces: string[] = []
    for await (const chunk of lineChunks(range, bytes.length, byteByByte, () => {}))
      pieces.push(...[...reader.push(chunk)].map(String))
    expect(pieces.join('')).toBe('two\n')
    expect(last).toBe(7)
  })
})

function lineStarts(bytes: Uint8Array): number[] {
  const starts: number[] = []
  for (let i = 0; i < bytes.length; i++) if (i === 0 || bytes[i - 1] === 0x0a) starts.push(i)
  return starts
}

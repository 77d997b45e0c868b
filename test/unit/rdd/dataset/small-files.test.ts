import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { SMALL_PARTS } from '../../../../src/rdd/config.ts'
import { groupSmallParts } from '../../../../src/rdd/plan/inputs/group-small-parts.ts'
import { createLocal } from '../../../../src/sql/index.ts'

describe('many small files', () => {
  const names = Array.from({ length: 300 }, (_, file) => `/many/${String(file).padStart(3, '0')}.csv`)
  const files = Object.fromEntries(names.map((name, file) => [name, `id,file\n1,${file}\n2,${file}`]))
  const mesh = createLocal({ files })
  const lines = Object.values(files).flatMap(text => text.split('\n'))

  test('share partitions, in order, each with its own header and last line', async () => {
    const text = mesh.textFile('/many')
    expect(await text.collect()).toEqual(lines)
    const partitions = await text.getNumPartitions()
    expect(partitions).toBeGreaterThanOrEqual(SMALL_PARTS.ungroupedMax)
    expect(partitions).toBeLessThan(150)
    const rows = mesh.csv('/many', { header: true })
    expect(await rows.map(({ id, file }) => `${id},${file}`).collect()).toEqual(
      lines.filter(line => line !== 'id,file'),
    )
    expect(await rows.getNumPartitions()).toBeLessThan(150)
    expect(await text.sortBy(line => line).first()).toBe('1,0')
  })

  test('get at least minPartitions partitions', async () => {
    expect(await mesh.textFile('/many', { minPartitions: 250 }).getNumPartitions()).toBeGreaterThanOrEqual(
      250,
    )
  })

  test('report the right file and line when a function fails', async () => {
    const failed = mesh.textFile('/many').forEach(line => {
      if (line === '2,217') throw new Error('not this one')
    })
    await expect(failed).rejects.toThrow(/line 3 of \/many\/217\.csv/)
  })
})

test('groupSmallParts keeps the order, the minimum group count and the group size limit', async () => {
  const sizes = fc.array(fc.oneof(fc.nat(2_000), fc.nat(10_000_000)), { maxLength: 400 })
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 1, max: 200 }), (parts, least) => {
      const groups = groupSmallParts(parts, bytes => bytes, least)
      expect(groups.flat()).toEqual(parts)
      expect(groups.length).toBeGreaterThanOrEqual(
        Math.min(parts.length, Math.max(least, SMALL_PARTS.ungroupedMax)),
      )
      for (const group of groups.filter(({ length }) => length > 1))
        expect(group.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThanOrEqual(SMALL_PARTS.groupBytes)
    }),
  )
})

import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

test.each([
  'X',
  '[NULL, X]',
  '[X]::INTERVAL[1]',
  '{n: 1, deep: {waits: [[X]]}}',
  "map {'a': X}",
  'map {X: 1}',
  '(1, X)',
  'union_value(wait := X)',
])('Parquet keeps the milliseconds of an interval in %s, and refuses microseconds', async value => {
  const mesh = createLocal()
  const query = (micros: number) =>
    mesh.sql(`select ${value.replace('X', `to_microseconds(${micros})`)} as wait`)
  await query(61_002_000).saveAsParquet('/kept')
  expect(await mesh.sql(`select wait::varchar as text from '/kept'`).collect()).toEqual([
    { text: expect.stringContaining('00:01:01.002') },
  ])
  const refusal = /column "wait" has an interval with microseconds.*00:01:01.002003.*Cast it to VARCHAR/
  await expect(query(61_002_003).saveAsParquet('/lost')).rejects.toThrow(refusal)
  await expect(buffer(query(61_002_003).bytes('parquet'))).rejects.toThrow(refusal)
})

test('NULL intervals are saved, and both remedies keep microseconds', async () => {
  const mesh = createLocal()
  const columns = 'null::interval as nothing, wait::varchar as text, epoch_us(wait)::int as micros'
  await mesh.sql(`select ${columns} from (select to_microseconds(1500) as wait)`).saveAsParquet('/waits')
  expect(await mesh.sql(`from '/waits'`).collect()).toEqual([
    { nothing: null, text: '00:00:00.0015', micros: 1500 },
  ])
})

import { deserialize, serialize } from 'node:v8'
import { Packr } from 'msgpackr'
import { decodeRows, encodeRows } from '../../../src/rows/index.ts'
import { compete } from './contest.ts'

/** Rows there and back. */
export async function codec(): Promise<void> {
  const count = 100_000
  const samples: Record<string, unknown[]> = {
    '[string, number]': Array.from({ length: count }, (_, i) => [`word${(i * 7919) % 40_000}`, i % 1000]),
    '[string, object of 5]': Array.from({ length: count }, (_, i) => [
      `user${(i * 7919) % 40_000}`,
      {
        id: i,
        name: `name ${i % 977}`,
        price: (i % 1000) / 8,
        tags: i % 3 === 0 ? 'b' : 'a',
        ok: i % 2 === 0,
      },
    ]),
    '[number, number]': Array.from({ length: count }, (_, i) => [(i * 7919) % 40_000, i * 0.37]),
    '[string, number[]]': Array.from({ length: count / 10 }, (_, i) => [
      `key${i}`,
      Array.from({ length: 10 }, (_, n) => i + n),
    ]),
    mixed: Array.from({ length: count }, (_, i) => (i % 2 === 0 ? [i, new Date(i)] : { [`k${i % 7}`]: i })),
  }
  const batches = (rows: unknown[]): unknown[][] =>
    Array.from({ length: Math.ceil(rows.length / 8192) }, (_, i) => rows.slice(i * 8192, (i + 1) * 8192))
  for (const [name, rows] of Object.entries(samples)) {
    const parts = batches(rows)
    const packr = new Packr({ useRecords: true, structures: [], moreTypes: true })
    console.log(`  ${name}: ${(encodeRows(rows).length / rows.length).toFixed(1)} bytes per row`)
    await compete({
      name: `codec ${name}`,
      targets: name === '[string, number]' ? { 'msgpackr records': 1.5, 'v8.serialize': 2 } : {},
      contenders: [
        { name: 'row codec', run: () => parts.map(part => decodeRows(encodeRows(part))) },
        {
          name: 'msgpackr records',
          run: () => parts.map(part => packr.unpack(Uint8Array.from(packr.pack(part))) as unknown),
        },
        { name: 'v8.serialize', run: () => parts.map(part => deserialize(serialize(part)) as unknown) },
      ],
    })
  }
}

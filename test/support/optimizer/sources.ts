import { COLUMNS } from './columns.ts'
import type { Draft } from './draft.ts'
import { ANY, literal, NUMBER, record, STRING, type Shape, type Term } from './shapes.ts'

/** Expressions that create RDDs from the files of test-data.ts. */

const TYPED = record(Object.fromEntries(Object.entries(COLUMNS).map(([name, { shape }]) => [name, shape])))
const TEXTUAL = record({ ...TYPED.fields, at: STRING, born: STRING, big: ANY })
const TOTALS = record({ key: STRING, id: NUMBER, amount: NUMBER, big: ANY })
const CSV_TYPES = "types: { id: 'number', part: 'number', big: 'bigint', flag: 'boolean', born: 'date' }"
const TOLERANT = "mode: 'dropMalformed', ignoreCorruptFiles: true"

const QUERIES: readonly (readonly [text: string, shape: Shape])[] = [
  ["from '/parquet'", TYPED],
  ['select * from events where id > 0', TYPED],
  ["select * replace (id * 2 as id, upper(key) as key) from '/parquet'", TYPED],
  ["select * exclude (name), key as name from '/parquet' limit 11", TYPED],
  ["select * from '/parquet' order by amount, id", TYPED],
  ["select distinct key, part as id, flag as big from '/parquet' order by all", TOTALS],
  [
    'select key, min(id) as id, max(ratio) as amount, count(*) as big from events group by 1 order by 1',
    TOTALS,
  ],
  ["select * from '/parquet' union all select * from '/parquet' where flag", TYPED],
  ["from '/csv/*.csv'", TEXTUAL],
]

function columnar(draft: Draft): string {
  const names = literal(draft.some(['id', 'key', 'amount', 'name', 'big', 'flag'], 3, 6).concat('at'))
  return draft.choose(
    [12, () => "mesh.parquet('/parquet')"],
    [1, () => `mesh.parquet('/parquet', { columns: ${names} })`],
    [2, () => `mesh.parquet('/folders', { folderColumns: ${draft.chance(0.8)} })`],
    [7, () => "mesh.parquet('/tables/events')"],
    [1, () => "mesh.parquet('/damaged-parquet', { ignoreCorruptFiles: true })"],
  )
}

function textual(draft: Draft): string {
  return draft.choose(
    [6, () => `mesh.jsonLines('/json', ${draft.integer(1, 3)})`],
    [1, () => "mesh.jsonLines('/odd.jsonl')"],
    [1, () => `mesh.jsonLines('/damaged-json', { ${TOLERANT} })`],
    [1, () => "mesh.textFile('/json').map(JSON.parse)"],
    [2, () => "mesh.textFile('/json').map(line => JSON.parse(line))"],
    [3, () => "mesh.csv('/csv', { header: true })"],
    [1, () => "mesh.csv('/csv', { header: true, types: { id: 'number' }, nullValues: [''] })"],
    [2, () => `mesh.csv('/csv', { header: true, ${CSV_TYPES} })`],
    [1, () => `mesh.csv('/damaged-csv', { header: true, ${CSV_TYPES}, ${TOLERANT} })`],
  )
}

/** DuckDB takes far longer than the other sources, so it is rare. */
export function source(draft: Draft): Term {
  const query = (): Term => {
    const [text, shape] = draft.pick(QUERIES)
    return { text: `mesh.sql(${JSON.stringify(text)})`, shape }
  }
  return draft.choose<Term>(
    [45, () => ({ text: columnar(draft), shape: TYPED })],
    [40, () => ({ text: textual(draft), shape: TEXTUAL })],
    [1.5, () => ({ text: "mesh.csv('/csv', { header: true, types: true })", shape: TEXTUAL })],
    [7, () => ({ text: `mesh.parallelize(rows, ${draft.integer(1, 3)})`, shape: TYPED })],
    [3, () => ({ text: "mesh.objectFile('/objects')", shape: TYPED })],
    [1, () => ({ text: "mesh.table('events')", shape: TYPED })],
    [1.5, query],
  )
}

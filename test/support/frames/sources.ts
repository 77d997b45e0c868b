import { createLocal, udf } from '../../../src/index.ts'
import type { SqlTuning } from '../../../src/sql/planner/steps/tuning.ts'
import { Dice } from '../sql/dice.ts'
import { rowOf, type Column, type PlainFrame, type Row } from './plain-frame.ts'
import { VALUES } from './random-columns.ts'

type Nullable<Fields> = { [Name in keyof Fields]: Fields[Name] | null }
type Keyed<Fields> = { id: number } & Nullable<{ k: number; s: string } & Fields>
type Sale = Keyed<{ x: number; big: bigint; day: Date; items: (number | null)[] }>
type Visit = Keyed<{ big: bigint; ok: boolean; pair: Nullable<{ n: number; s: string }> }>

const COLUMNS = {
  id: ['number', 'INTEGER'],
  k: ['number', 'INTEGER'],
  s: ['text', 'VARCHAR'],
  x: ['number', 'DOUBLE'],
  big: ['bigint', 'BIGINT'],
  day: ['date', 'DATE'],
  ok: ['boolean', 'BOOLEAN'],
  items: ['list', 'INTEGER[]'],
  pair: ['struct', 'STRUCT(n INTEGER, s VARCHAR)'],
} as const
type Name = keyof typeof COLUMNS

/** `id` is unique and not in order. The other columns have duplicates and NULLs. */
function source(size: number, ...names: Name[]): PlainFrame {
  const dice = new Dice(size)
  const columns = (['id', 'k', 's', ...names] as const).map((name): Column => [name, COLUMNS[name][0]])
  const valueOf = (name: string, at: number): unknown =>
    dice.chance(0.2) ? null : name === 'k' ? dice.between(0, 3) : dice.one(...VALUES[columns[at]![1]])
  const ids = dice.shuffled(Array.from({ length: size }, (_, id) => id))
  const rows = ids.map(id => rowOf(columns, (name, at) => (name === 'id' ? id : valueOf(name, at))))
  return { columns, ties: size === 0 ? [] : [rows] }
}

/** The models of the frames that `openSources` returns. */
export const SOURCES = {
  stored: source(12, 'x', 'big', 'day', 'items'),
  parquet: source(9, 'big', 'ok', 'pair'),
  dataset: source(6, 'x'),
  query: source(7, 'x', 'big', 'day', 'items'),
  empty: source(0, 'big', 'ok', 'pair'),
}

/** Stores the sources in a local context, each in several files. Returns the variables of the generated programs. */
export async function openSources(workers: number, tuning: Partial<SqlTuning>) {
  const mesh = createLocal({ workers: async () => new Map([['peer', workers]]), onWarning: () => {} })
  const typed = ({ columns, ties }: PlainFrame) => ({
    rows: mesh.parallelize<Row>(ties.flat(), 3),
    columns: Object.fromEntries(columns.map(([name]) => [name, COLUMNS[name as Name][1]])),
  })
  for (const name of ['stored', 'query', 'empty'] as const) {
    const { rows, columns } = typed(SOURCES[name])
    await rows.saveAsTable(name, { columns })
  }
  const { rows, columns } = typed(SOURCES.parquet)
  await rows.saveAsParquet('/visits', { columns })
  return {
    mesh,
    stored: mesh.read.table<Sale>('stored', { tuning }),
    parquet: mesh.read.parquet<Visit>('/visits', { tuning }),
    dataset: mesh.parallelize(SOURCES.dataset.ties.flat() as Keyed<{ x: number }>[], 2).toDF({ tuning }),
    query: mesh.sql<Sale>('from query where id >= $1', { values: [0], tuning }).toDF(),
    empty: mesh.read.table<Visit>('empty', { tuning }),
    twice: udf('DOUBLE', (n: number) => 2 * n),
    typeName: udf('VARCHAR', (value: number | bigint | null) => (value === null ? 'null' : typeof value), {
      callsOnNull: true,
    }),
  }
}

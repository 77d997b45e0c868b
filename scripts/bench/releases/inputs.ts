import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { Judge } from '../tpch/judge.ts'

interface Input {
  query: string
  /** Further options of DuckDB's COPY. */
  options?: string
  /** Makes a folder of so many files. */
  files?: number
}

const COMMON = `i::int as id, 'u' || hash(i) % 5000 as login, (i * 7919 % 1000)::int as amount`
const FLAT = `${COMMON}, hash(i, 1) % 100000 / 100 as price, date '2020-01-01' + (i % 2000)::int as day,
  timestamp '2020-01-01' + to_seconds(i * 37) as seen, i % 3 = 0 as paid, md5(i::varchar) as token`
const WIDE = Array.from(
  { length: 32 },
  (_, n) => `'value ' || hash(i, ${n}) % ${10 ** (1 + (n % 5))} as text${n},
    (hash(i, ${n}, 1) % 1000)::int as count${n}, hash(i, ${n}, 2) % 100000 / 100 as price${n}`,
).join()
const COMMIT = `{sha: md5((i + k)::varchar), author: {name: 'n' || k, email: 'e' || i % 999}}`
const NESTED = `i::int as id, {login: 'u' || i % 5000, url: md5(i::varchar), avatar: md5((i + 1)::varchar)} as actor,
  {size: (i % 9)::int, ref: md5((i + 2)::varchar), commits: [${COMMIT} for k in range(i % 5)]} as payload`
const TEXTS = `${COMMON}, repeat(array_to_string([md5(i || '-' || k) for k in range(100 + i % 100)], ' '), 4) as body`

function select(columns: string, rows: number): string {
  return `select ${columns} from range(${rows}) t(i)`
}

const INPUTS = {
  'flat.parquet': { query: select(FLAT, 250_000) },
  'wide.parquet': { query: select(`${COMMON}, ${WIDE}`, 20_000) },
  'nested.parquet': { query: select(NESTED, 125_000) },
  'texts.parquet': { query: select(TEXTS, 1_500) },
  'one-group.parquet': { query: select(COMMON, 1_000_000), options: '(row_group_size 1000000)' },
  'flat.csv': { query: select(FLAT, 120_000) },
  'nested.jsonl': { query: select(NESTED, 30_000), options: '(format json)' },
  'small-csv': { query: select(COMMON, 100), files: 300 },
  'small-json': { query: select(COMMON, 100), files: 300 },
  'small-parquet': { query: select(COMMON, 100), files: 300 },
} satisfies Record<string, Input>

export type InputName = keyof typeof INPUTS

/** Writes an input with DuckDB, unless the folder has it already. @returns its path */
export async function inputIn(folder: string, name: InputName): Promise<string> {
  const path = join(folder, name)
  if (existsSync(path)) return path
  const { query, options = '', files }: Input = INPUTS[name]
  using duck = await Judge.open()
  if (files === undefined) {
    await duck.run(`copy (${query}) to $1 ${options}`, [path])
    return path
  }
  await mkdir(path)
  const format = name.replace('small-', '')
  for (let file = 0; file < files; file++) {
    const rows = `select * replace (id * ${files} + ${file} as id) from (${query})`
    await duck.run(`copy (${rows}) to $1 (format ${format})`, [join(path, `${file}.${format}`)])
  }
  return path
}

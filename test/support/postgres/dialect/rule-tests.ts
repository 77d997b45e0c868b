import { expect, test } from 'vitest'
import { FAMILIES, type Rule } from '../../../../src/postgres/dialect/rules/rule.ts'
import { errorFields } from '../../../../src/postgres/errors.ts'
import { literal } from '../../../../src/sql/duckdb/sql-text.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { volatilityOf } from '../../../../src/sql/parser/traits/determinism.ts'
import { EDGE_VALUES, type Samples } from './edge-values.ts'
import { isClose, type Outcome, type Twins } from './twins.ts'

/** Generates a test for each name and signature of some rules, which compares them with PGlite on edge values. */

export interface Hint {
  /** By position: other values for an argument, or constants in PostgreSQL's SQL, each of which gets a query. */
  args?: Record<number, Samples | Samples[] | string[]>
  /** Writes the call, if it has a syntax of its own or needs a stable result. */
  write?: (...args: string[]) => string
  /** The last digits may differ. */
  isApproximate?: boolean
  isVolatile?: boolean
}

/** By `name(signature)`, or by name. A key may list several, separated by commas. */
export type Hints = Record<string, Hint>

const ROWS_MAX = 250
/** Each row that must fail needs a query of its own. */
const FAILURES_MAX = 12
/** PostgreSQL has no such function or cast for these members of the families. */
const NO_OVERLOAD = ['42883', '42725', '42846', '42804']
/** Instead of an answer, Shoal may say what it lacks, or that a value is too large. */
const REFUSALS = ['0A000', '22003', '22008']

export function testRules(twins: Twins, rules: readonly Rule[], hints: Hints = {}) {
  const hintOf = (key: string): Hint =>
    Object.assign(
      {},
      ...Object.keys(hints)
        .filter(keys => keys.split(', ').includes(key))
        .map(keys => hints[keys]),
    )
  for (const { names, signatures, kind } of rules)
    for (const name of names)
      for (const signature of signatures) {
        const title = `${name}(${signature.join(' ')})`
        const hint = { ...hintOf(name), ...hintOf(title) }
        test(`${title} gives PostgreSQL's answers`, async () => {
          const tally: Tally = { right: 0, refused: 0, wrong: [] }
          for (const args of argumentLists(signature, hint))
            await compare(twins, { name, kind, hint, args }, tally)
          expect(tally.wrong.slice(0, 6).join('\n')).toBe('')
          expect(tally.right).toBeGreaterThan(tally.refused)
        })
      }
}

interface Tally {
  right: number
  refused: number
  wrong: string[]
}

interface Trial {
  name: string
  kind: Rule['kind']
  hint: Hint
  args: (Samples | string)[]
}

function typesOf(family: string) {
  const all = Object.keys(EDGE_VALUES)
  if (family === '...') return ['text']
  if (family === 'any') return all
  return all.filter(type =>
    family === 'array' ? type.startsWith('_') : (FAMILIES[family] ?? [family]).includes(type),
  )
}

/** Two arguments of one large family have the same type. */
function argumentLists(signature: string[], hint: Hint) {
  const choices = signature.map((family, at) =>
    [hint.args?.[at] ?? typesOf(family).flatMap(type => EDGE_VALUES[type]!)].flat(),
  )
  const isTied = (at: number) => ['any', 'sortable'].includes(signature[at]!) && !hint.args?.[at]
  return product(choices).filter(args =>
    args.every((arg, at) => !isTied(at) || arg === args[signature.indexOf(signature[at]!)]),
  )
}

function product<T>(lists: T[][]): T[][] {
  return lists.reduce<T[][]>((rows, list) => rows.flatMap(row => list.map(item => [...row, item])), [[]])
}

/** The stride is a prime, so that it meets all values of each column. */
function spread<T>(items: T[], count: number) {
  return items.length <= count
    ? items
    : Array.from({ length: count }, (_, at) => items[(at * 7919) % items.length]!)
}

function callOf({ name, hint, args: given }: Trial) {
  const args = given.map((arg, at) =>
    typeof arg === 'string' ? arg : `(${arg.wrap?.(`a${at}`) ?? `a${at}`})`,
  )
  if (hint.write) return hint.write(...args)
  if (name === 'output') return args[0]!
  if (name.startsWith('::')) return args[0] + name
  if (name.startsWith('[')) return `${args[0]}[${args.slice(1).join(':')}]`
  if (/^\w/.test(name)) return `"${name}"(${args.join(', ')})`
  return args.length === 1 ? `${name} ${args[0]}` : args.join(` ${name} `)
}

/** The rows of one case have one id. An aggregate or window gets runs of one to four rows. */
function casesOf({ kind, args }: Trial) {
  const rows = spread(
    product(args.map(arg => (typeof arg === 'string' ? ['NULL'] : [...arg.values, 'NULL']))),
    ROWS_MAX,
  )
  if (kind !== 'aggregate' && kind !== 'window') return rows.map(row => [row])
  const runs = rows.flatMap((_, at) =>
    [[0], [0, 1], [3, 0, 11, 0]].map(steps => steps.map(step => rows[(at + step) % rows.length]!)),
  )
  return spread(runs, 40)
}

function queryOf(trial: Trial) {
  const call = callOf(trial)
  if (trial.kind === 'window')
    return `SELECT id, ${call} OVER (PARTITION BY id ORDER BY n) AS x FROM edges ORDER BY id, n`
  if (trial.kind === 'aggregate')
    return `SELECT id, ${call} AS x FROM (SELECT * FROM edges ORDER BY n) e GROUP BY id`
  return `SELECT id, ${call} AS x FROM edges`
}

/** The texts of each case, or null if it fails. One call is much faster than a query for each. */
async function judge(twins: Twins, query: string, count: number): Promise<((string | null)[] | null)[]> {
  const body = `BEGIN RETURN (WITH edges AS (SELECT * FROM edges WHERE id = $1)
    SELECT coalesce(json_agg(CASE WHEN num_nulls(x) = 0 THEN format('%s', x) END), '[]') FROM (${query} OFFSET 0) q);
    EXCEPTION WHEN OTHERS THEN RETURN NULL; END`
  const [, result] = await twins.postgres
    .exec(`CREATE OR REPLACE FUNCTION judge(int) RETURNS json LANGUAGE plpgsql AS ${literal(body)};
    SELECT judge(generate_series(0, ${count - 1}))`)
  return result!.rows.map(row => row['judge'])
}

async function compare(twins: Twins, trial: Trial, tally: Tally) {
  const { args, hint } = trial
  const cases = casesOf(trial)
  const columns = args.map((arg, at) => `a${at} ${typeof arg === 'string' ? 'INT' : arg.column}`)
  const tuples = cases.flatMap((rows, id) => rows.map((row, n) => `(${[id, n, ...row].join()})`))
  await twins.create('edges', ['id INT', 'n INT', ...columns].join(), tuples.join())
  const query = queryOf(trial)
  const title = `${callOf(trial)} with ${columns.join()}`
  const printed = await twins.translate(query).catch(errorFields)
  if (typeof printed !== 'string') {
    if (REFUSALS.includes(printed.sqlstate)) tally.refused++
    else if (!NO_OVERLOAD.includes(printed.sqlstate) && Array.isArray(await twins.expected(query)))
      tally.wrong.push(`${title}: ${printed.message}`)
    return
  }
  await checkDistributable(twins, printed, hint)
  const expected = await judge(twins, query, cases.length)
  const run = (ids: number[]) =>
    twins.run(`WITH edges AS (FROM temp.edges WHERE id IN (${ids.join()})) ${printed}`)
  const report = (id: number, actual: Outcome | unknown[]) =>
    tally.wrong.push(
      `${title} of ${cases[id]!.join('; ')}: ${JSON.stringify(actual).slice(0, 250)} instead of ${JSON.stringify(expected[id] ?? 'an error')}`,
    )
  const isSame = hint.isApproximate ? isClose : Object.is

  /** Halves the cases until it has found those that fail. */
  async function checkAnswers(ids: number[]) {
    if (ids.length === 0 || tally.wrong.length > 5) return
    const outcome = await run(ids)
    if (Array.isArray(outcome)) {
      for (const id of ids) {
        const texts = outcome.filter(row => row[0] === String(id)).map(row => row[1]!)
        if (
          texts.length === expected[id]!.length &&
          texts.every((text, at) => isSame(text, expected[id]![at]!))
        )
          tally.right++
        else report(id, texts)
      }
    } else if (ids.length > 1) {
      await checkAnswers(ids.slice(0, ids.length >> 1))
      await checkAnswers(ids.slice(ids.length >> 1))
    } else if (REFUSALS.includes(outcome.sqlstate)) tally.refused++
    else report(ids[0]!, outcome)
  }

  const ids = [...cases.keys()]
  await checkAnswers(ids.filter(id => expected[id] !== null))
  for (const id of spread(
    ids.filter(each => expected[each] === null),
    FAILURES_MAX,
  )) {
    const outcome = await run([id])
    if (Array.isArray(outcome))
      report(
        id,
        outcome.map(row => row[1]),
      )
  }
}

/** The planner needs DuckDB to print the query faithfully, and the result cache needs it to be repeatable. */
async function checkDistributable(twins: Twins, printed: string, { isVolatile = false }: Hint) {
  const binder = new Binder(twins.duckdb)
  const tree = (await binder.parse(printed))!
  await binder.print(tree)
  expect((await volatilityOf(tree, binder)) !== 'immutable').toBe(isVolatile)
}

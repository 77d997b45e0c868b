import { readFileSync } from 'node:fs'
import { DataFrame } from '../../src/index.ts'
import { Expr } from '../../src/sql/frame/columns/expr.ts'
import * as functions from '../../src/sql/frame/columns/functions.ts'
import type { Case } from './case.ts'
import type { SparkNames } from './spark.ts'
import type { Mesh } from './tables.ts'

/** Why these have no case. */
const WITHOUT_TWIN: Record<string, string> = {
  sql: "its text is in DuckDB's dialect",
}

const PAGE = new URL('../../docs/from-spark.md', import.meta.url)
const DIFFERENCES_TABLE = /^\| topic \| PySpark \| Shoal \|\n.+\n((?:\|.+\n)+)/m

/** What the cases, the API and the table of differences lack of each other. */
export function coverageGaps(cases: readonly Case[]): string[] {
  const names = [
    ...methodsOf(Expr.prototype),
    ...Object.keys(functions),
    ...methodsOf(DataFrame.prototype).map(name => `DataFrame.${name}`),
  ]
  const covered = [...cases.map(({ name }) => name), ...Object.keys(WITHOUT_TWIN)]
  const expected = cases.flatMap(({ difference }) => difference?.[0] ?? [])
  const documented = documentedTopics()
  return [
    ...missing(names, covered).map(name => `${name} has no case, and no reason in WITHOUT_TWIN`),
    ...missing(covered, names).map(name => `${name} is no method or function of Shoal`),
    ...missing(expected, documented).map(topic => `docs/from-spark.md has no row "${topic}"`),
    ...missing(documented, expected).map(topic => `no case shows "${topic}" of docs/from-spark.md`),
  ]
}

/** The names of PySpark that are no method of Shoal, and give no hint either. */
export function missingHints(mesh: Mesh, names: SparkNames): string[] {
  const frame = mesh.sql('select 1 as n').toDF()
  const lacking = (kind: keyof SparkNames, target: object): string[] =>
    names[kind]
      .filter(name => Reflect.get(target, name) === undefined)
      .map(name => `a ${kind} has no hint for ${name}`)
  return [
    ...lacking('frame', frame),
    ...lacking('groups', frame.groupBy('n')),
    ...lacking('column', functions.lit(1)),
  ]
}

function methodsOf(prototype: object): string[] {
  return Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
    .map(([name]) => name)
}

function documentedTopics(): string[] {
  const rows = DIFFERENCES_TABLE.exec(readFileSync(PAGE, 'utf8'))?.[1]?.trimEnd().split('\n') ?? []
  return rows.map(row => row.split('|')[1]!.trim())
}

function missing(wanted: readonly string[], present: readonly string[]): string[] {
  return [...new Set(wanted)].filter(each => !present.includes(each))
}

import { existsSync, readFileSync, rmSync, unlinkSync } from 'node:fs'
import {
  addProfiles,
  type OperatorProfile,
  type StepProfile,
  type UdfProfile,
} from '../../rdd/plan/schema/step-profile.ts'
import { cut } from '../../rdd/plan/traces/query-trace.ts'
import type { Database } from '../duckdb/database.ts'
import { literal, literalList } from '../duckdb/sql-text.ts'
import { EMPTY_FILE_SUFFIX } from './counted-rows.ts'

const METRICS = [
  'operator.type',
  'operator.timing',
  'operator.intermediate_rows',
  'operator.extra_info',
  'system.peak_temp_dir_size',
]
/** These stand above every plan, and do no work. */
const WRAPPERS = new Set(['RESULT_COLLECTOR', 'EXECUTE'])
const DETAIL_CHARS_MAX = 100
/** Argument lists such as (#0), and the planner's table aliases. They mean nothing to a user. */
const GENERATED_NAMES = /\((?:#\d+(?:, )?)*\)|\b(?:__q|t\d+)\./g

/** The JSON that DuckDB's profiler writes for `METRICS`. */
interface StatementProfile {
  system?: { peak_temp_dir_size?: number }
  operator?: PlanNode[]
}

interface PlanNode {
  type: string
  intermediate_rows: number
  /** Seconds. */
  timing: number
  extra_info: Partial<Record<string, string | string[]>>
  children?: PlanNode[]
}

/** DuckDB's operators under their usual names, each with the entry of `extra_info` that tells two of a kind apart. */
const OPERATORS: readonly { types: RegExp; name: string; detail?: string }[] = [
  { types: /^TABLE_SCAN$/, name: 'scan', detail: 'Projections' },
  { types: /^FILTER$/, name: 'filter', detail: 'Expression' },
  { types: /^(?:NESTED_LOOP|BLOCKWISE_NL)_JOIN$/, name: 'nested loop join', detail: 'Conditions' },
  { types: /_DELIM_JOIN$/, name: 'correlated subquery' },
  { types: /_JOIN$/, name: 'join', detail: 'Conditions' },
  { types: /_(?:GROUP_BY|AGGREGATE)$/, name: 'aggregate', detail: 'Aggregates' },
  { types: /^(?:ORDER_BY|TOP_N)$/, name: 'sort', detail: 'Order By' },
  { types: /WINDOW$/, name: 'window', detail: 'Projections' },
  { types: /LIMIT/, name: 'limit' },
  { types: /^PROJECTION$/, name: 'project' },
  { types: /COPY_TO_FILE$/, name: 'write' },
  { types: /(?:CREATE_TABLE_AS|INSERT)$/, name: 'buffer' },
]

/** Sums the profiles of the statements that one task runs. */
export class TaskProfile {
  readonly #database: Database
  readonly #waits = { fetchMs: 0, memoryWaitMs: 0 }
  #sum: StepProfile | undefined
  #spilledBytes = 0
  #path: string | undefined

  constructor(database: Database) {
    this.#database = database
  }

  /** Profiles the statements from now on. It forgets the operators so far, whose rows a retry would count twice. */
  restart(): void {
    this.#sum = undefined
    if (this.#path !== undefined) return
    // The addon has no call that returns a profile, so it goes through a file.
    const path = (this.#path = `${this.#database.newPath()}.json`)
    this.#database.runLater(
      `CALL enable_profiling(format := 'json', save_location := ${literal(path)}, metrics := ${literalList(METRICS)})`,
    )
    // Lookups, such as the count before a shuffle, are not part of the user's query.
    this.#database.onStatementEnd = isLookup => (isLookup ? rmSync(path, { force: true }) : this.#take(path))
  }

  /** Measures work that DuckDB's profiler does not see. It adds up over retries. */
  async time<T>(kind: 'fetchMs' | 'memoryWaitMs', work: () => Promise<T>): Promise<T> {
    const startMs = performance.now()
    try {
      return await work()
    } finally {
      this.#waits[kind] += performance.now() - startMs
    }
  }

  finish(udfs: readonly UdfProfile[]): StepProfile {
    const called = udfs.filter(({ calls }) => calls > 0).map(udf => ({ ...udf, name: cut(udf.name) }))
    return addProfiles(this.#sum, {
      operators: [],
      udfs: called,
      spilledBytes: this.#spilledBytes,
      ...this.#waits,
    })
  }

  #take(path: string): void {
    if (!existsSync(path)) return
    const text = readFileSync(path, 'utf8')
    unlinkSync(path)
    const { operator = [], system } = parsed(text)
    this.#spilledBytes = Math.max(this.#spilledBytes, system?.peak_temp_dir_size ?? 0)
    this.#sum = addProfiles(this.#sum, { operators: operatorsOf(operator), udfs: [], spilledBytes: 0 })
  }
}

/** A full disk may truncate the file, which is no reason to fail the task. */
function parsed(text: string): StatementProfile {
  try {
    return JSON.parse(text)
  } catch {
    return {}
  }
}

function operatorsOf(roots: readonly PlanNode[]): OperatorProfile[] {
  const operators: OperatorProfile[] = []
  const visit = (node: PlanNode): void => {
    const isUnion = node.type === 'UNION'
    const children = (node.children ?? []).filter(child => !isUnion || !carriesCount(child))
    for (const child of children) visit(child)
    if (isUnion ? children.length > 1 : !WRAPPERS.has(node.type)) operators.push(operatorOf(node))
  }
  for (const root of roots) visit(root)
  // DuckDB adds many projections of its own. Their times add up, but their rows are the same ones.
  const { projections = [], others = [] } = Object.groupBy(operators, ({ name }) =>
    name === 'project' ? 'projections' : 'others',
  )
  const areCounted = others.some(({ name }) => name === 'read buffer')
  for (const repeated of projections.sort((a, b) => b.rows - a.rows).slice(areCounted ? 0 : 1))
    repeated.rows = 0
  // Equal operators, such as the scans of a self-join, must not be summed.
  for (const equal of Map.groupBy(others, ({ name, detail }) => `${name} ${detail}`).values())
    for (const [at, operator] of equal.entries())
      if (at > 0 && operator.name !== 'read buffer')
        operator.detail = `${operator.detail} (${at + 1})`.trimStart()
  return operators
}

/** Whether this branch of a union only scans the empty file of `countedUnion`. */
function carriesCount({ children: [child, other] = [], extra_info: info }: PlanNode): boolean {
  if (child === undefined) return String(info['Filename(s)']).endsWith(EMPTY_FILE_SUFFIX)
  return other === undefined && carriesCount(child)
}

function operatorOf({ type, extra_info: info, ...node }: PlanNode): OperatorProfile {
  const { name = type.toLowerCase().replaceAll('_', ' '), detail = '' } =
    OPERATORS.find(({ types }) => types.test(type)) ?? {}
  // These return a single row with a count.
  const counted = name === 'write' || name === 'buffer' ? (node.children?.[0] ?? node) : node
  const figures = { rows: counted.intermediate_rows, ms: Math.max(0, 1_000 * node.timing) }
  if (info['Table'] !== undefined) return { name: 'read buffer', detail: '', ...figures }
  const whole = [info[detail] ?? []].flat().join(', ')
  const text = cut(name === 'scan' ? whole : withoutConstants(whole), DETAIL_CHARS_MAX)
  return { name: name === 'scan' && info['Filters'] ? 'filtered scan' : name, detail: text, ...figures }
}

/**
 * Constants differ between tasks, and may be the values of parameters, which job histories must not store. DuckDB prints
 * names unquoted, so an apostrophe may be part of one. Hence all text from the first to the last apostrophe is left out.
 */
function withoutConstants(text: string): string {
  return text
    .replace(/'.*'/s, quoted => (quoted.slice(1, -1).includes("'") ? '? … ?' : '?'))
    .replaceAll(/(?<![\w#])\d[\d.]*/g, '?')
    .replaceAll(GENERATED_NAMES, '')
}

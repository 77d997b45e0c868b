import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { Bindings } from './bindings.ts'
import { joined, united } from './joins.ts'
import { applied } from './operations.ts'
import { asTable, columnsOf, printed, selectAll, STAGE, type Schema, type Select } from './select.ts'
import { StepScope } from './step-scope.ts'
import type { FrameSource, FrameStep } from './step.ts'

/** Compiles the steps of a DataFrame to one query. It only writes SQL: the planner optimizes and distributes that. */

/** A source whose columns are known. */
export interface ResolvedSource extends Schema {
  /** An item of FROM without an alias: a name, or a query in parentheses. */
  from: string
  /** The name of its table, by which `explain()` then calls it. */
  name?: string
}

export interface CompiledFrame extends Required<Schema> {
  sql: string
}

/** A step that several others read is repeated for each, unless it has more SQL than this. */
const REPEATED_CHARS_MAX = 4_000

export function sourcesOf(last: FrameStep): FrameSource[] {
  return [...new Set([...readersOf(last).keys()].flatMap(step => sourceOf(step) ?? []))]
}

interface CompileOptions {
  /** The sort keys become hidden columns, so that a reader of the result can restore its order. */
  keepsOrder: boolean
  /** The query's time zone is not UTC. */
  isZoned: boolean
}

/** @throws SQL_INVALID naming the step */
export function compile(
  last: FrameStep,
  sources: ReadonlyMap<FrameSource, ResolvedSource>,
  bindings: Bindings,
  { keepsOrder, isZoned }: CompileOptions,
): CompiledFrame {
  const readers = readersOf(last)
  const shared = new Map<FrameStep, { name: string; inner: Select; schema: Schema }>()
  const aliases = new Set<string>()
  const newAlias = (name?: string): string => {
    let alias = name ?? `t${aliases.size + 1}`
    while (aliases.has(folded(alias))) alias = `${alias}_${aliases.size + 1}`
    aliases.add(folded(alias))
    return identifier(alias)
  }

  const build = (step: FrameStep): Select => {
    const source = sourceOf(step)
    const resolved = source && sources.get(source)
    if (resolved !== undefined) return selectAll(resolved.from, newAlias(resolved.name), resolved)
    const known = shared.get(step)
    if (known !== undefined) return selectAll(known.name, newAlias(), known.schema)
    const select = stepOver(step, step.inputs.map(build), new StepScope(step, bindings, newAlias, isZoned))
    if (readers.get(step) === 1 || isRepeatable(select)) return select
    shared.set(step, { name: `__shared${shared.size + 1}`, ...asTable(select) })
    return build(step)
  }

  const select = build(last)
  const { inner, schema } = asTable(select)
  let sql = printed([keepsOrder ? inner : select])
  const definitions: string[] = []
  for (const each of [...shared.values()].reverse())
    definitions.unshift(`${each.name} AS (${printed([each.inner], [...definitions, sql].join(' '))})`)
  if (definitions.length > 0) sql = `WITH ${definitions.join(',\n')}\n${sql}`
  return { sql, columns: columnsOf(select), order: keepsOrder ? schema.order : [] }
}

function stepOver(step: FrameStep, inputs: readonly Select[], scope: StepScope): Select {
  if (step.op === 'source') throw scope.error('its source is not resolved')
  if (step.op === 'join') return joined(step, inputs, scope)
  if (step.op === 'unionByName') return united(step.allowsMissing, inputs, scope)
  return applied(step, inputs[0]!, scope)
}

/**
 * Repeating scans, filters and joins lets the planner narrow each copy. Anything else goes into WITH, so that it runs
 * once and all its readers see the same rows.
 */
function isRepeatable(select: Select): boolean {
  const isPlain = ({ stage, limit, from }: Select): boolean =>
    stage === STAGE.ROWS &&
    limit === undefined &&
    from.every(part => typeof part === 'string' || part.every(isPlain))
  return isPlain(select) && printed([select], '').length <= REPEATED_CHARS_MAX
}

function sourceOf(step: FrameStep): FrameSource | undefined {
  return step.cached ?? (step.op === 'source' ? step.source : undefined)
}

/** The steps that the query computes, each with the number of its readers. */
function readersOf(last: FrameStep): Map<FrameStep, number> {
  const readers = new Map([[last, 1]])
  for (const step of readers.keys())
    if (step.cached === undefined)
      for (const input of step.inputs) readers.set(input, (readers.get(input) ?? 0) + 1)
  return readers
}

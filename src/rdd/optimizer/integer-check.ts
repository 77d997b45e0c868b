import { setBounded } from '../../base/maps.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { Key } from '../../closure/analysis/need.ts'
import type { Origin } from '../../closure/analysis/values.ts'
import type { DataType, TypedColumn } from '../../rows/types/data-type.ts'
import { parseDeltaScalar } from '../../rows/types/delta-types.ts'
import { parseColumns } from '../../rows/types/duckdb-types.ts'
import { operatorName } from '../engine/branch.ts'
import { requesterInput } from '../io/formats/file-input.ts'
import { folderColumns } from '../io/formats/folder-columns.ts'
import { fileTypes } from '../io/formats/parquet/file-types.ts'
import type { TableRows, ValueShape } from '../io/formats/parquet/delta/table-rows.ts'
import { invalid } from '../lineage/arguments.ts'
import type { RowOptions } from '../plan/fragment.ts'
import type { FileResolver } from '../plan/ports/job-runner.ts'
import { parentIds } from '../plan/graph/plan-graph.ts'
import type { Plan, PlanNode } from '../plan/plan.ts'
import { analysePlan, type AnalysedNode } from './analysed-plan.ts'
import { isBigintAt, mistakeOf, pathText, type NumericPart } from './integer-mistakes.ts'
import type { Operator } from './operator-rules.ts'
import { recordSources } from './sources.ts'

/** A part of the elements that a node has after some of its operators. */
interface Place {
  id: number
  applied: number
  path: readonly Key[]
}

/** Bounds the search through unions and joins, whose paths multiply. */
const PLACES_MAX = 4096
const FOOTERS_MAX = 256

/** By the fingerprint of a node that reads Parquet files. */
const footers = new Map<string, TypedColumn[]>()

/**
 * Follows the operands of a plan's strict comparisons and divisions back to the columns of its sources. What the analysis
 * cannot follow passes.
 * @throws PLAN_INVALID if a function takes a column of bigints for numbers
 */
export async function checkIntegers(plan: Plan, files: FileResolver, abort: AbortOptions): Promise<void> {
  if (plan.nodes.every(node => rowOptionsOf(node) === undefined)) return
  const { nodes, action } = analysePlan(plan, recordSources(plan), {
    areCapturesConstant: true,
    areAllPure: false,
  })
  const check = async (
    operator: Operator,
    name: string,
    placeOf: (origin: Origin) => Place,
  ): Promise<void> => {
    const partsOf = async (origins: readonly Origin[]): Promise<(NumericPart | undefined)[]> => {
      const parts = origins.length === 0 ? [] : (sourcesOf(origins.map(placeOf), nodes) ?? [undefined])
      return await Promise.all(
        parts.map(async place => place && (await partAt(nodes[place.id]!.node, place.path, files, abort))),
      )
    }
    for (const use of operator.integerUses()) {
      const mistake = mistakeOf(use, await partsOf(use.bigints), await partsOf(use.numbers), 'the source')
      if (mistake !== undefined) throw invalid(`the function of ${name} ${mistake}`)
    }
  }
  for (const [id, { node, operators }] of nodes.entries()) {
    for (const [applied, operator] of operators.entries())
      await check(operator, operatorName(node), origin => placeBefore(origin, id, applied, nodes))
  }
  const last = { id: nodes.length - 1, applied: nodes.at(-1)!.operators.length }
  await check(action, 'the action', ({ path }) => ({ ...last, path }))
}

/** The place of an input of the operator that follows the first `applied` of a node. */
function placeBefore(
  { argument, path }: Origin,
  id: number,
  applied: number,
  nodes: readonly AnalysedNode[],
): Place {
  if (applied > 0) return { id, applied, path }
  const parent = parentIds(nodes[id]!.node)[argument]!
  return { id: parent, applied: nodes[parent]!.operators.length, path }
}

/** The parts of sources' rows that the values at these places are. Undefined if some may be anything else. */
function sourcesOf(places: readonly Place[], nodes: readonly AnalysedNode[]): Place[] | undefined {
  const all = [...places]
  for (const { id, applied, path } of all) {
    if (applied === 0) continue
    const origins = nodes[id]!.operators[applied - 1]!.originsOf(path)
    if (origins === undefined || all.length > PLACES_MAX) return undefined
    all.push(...origins.map(origin => placeBefore(origin, id, applied - 1, nodes)))
  }
  return all.filter(({ applied }) => applied === 0)
}

/** Undefined unless the node gives rows in which 64-bit integers are bigints. */
function rowOptionsOf(node: PlanNode): RowOptions | undefined {
  let options: RowOptions | undefined
  if (node.op === 'fragment' && node.fragment.output.kind === 'rows') options = node.fragment.output.options
  if (node.op === 'files' && node.read.kind === 'builtin' && node.read.name === 'readParquet')
    options = Object(node.read.args?.[0])
  return options?.integers === 'number' || options?.asText === true ? undefined : options
}

async function partAt(
  node: PlanNode,
  path: readonly Key[],
  files: FileResolver,
  abort: AbortOptions,
): Promise<NumericPart | undefined> {
  const options = rowOptionsOf(node)
  if (options === undefined) return undefined
  const [column, ...rest] = path
  const columns = await columnsOf(node, files, abort)
  const isBigint = isBigintAt(columns.find(({ name }) => name === column)?.type, rest)
  if (isBigint === undefined) return undefined
  return { name: `"${pathText(path)}"`, isBigint, isChosen: options.integers === 'bigint' }
}

async function columnsOf(
  node: PlanNode,
  files: FileResolver,
  abort: AbortOptions,
): Promise<readonly TypedColumn[]> {
  if (node.op === 'fragment') return parseColumns(node.fragment.columns)
  if (node.op !== 'files' || node.read.kind !== 'builtin') return []
  const table: Partial<TableRows> = Object(node.read.args?.[1])
  if (table.columns !== undefined) return typedColumns(table.columns)
  const [first] = node.files
  if (first === undefined) return []
  // The job reports or skips a file that cannot be read.
  const stored =
    footers.get(node.fingerprint) ??
    (await fileTypes(requesterInput(first, files, abort)).catch(() => undefined))
  if (stored === undefined) return []
  setBounded(footers, node.fingerprint, stored, FOOTERS_MAX)
  const folders = folderColumns(first.path)
  return stored.filter(({ name }) => !Object.hasOwn(folders, name))
}

function typedColumns(columns: TableRows['columns']): TypedColumn[] {
  return columns.flatMap(({ name, shape }) => {
    const type = typeOf(shape)
    return type === undefined ? [] : [{ name, type }]
  })
}

function typeOf(shape: ValueShape): DataType | undefined {
  if (typeof shape === 'string') return parseDeltaScalar(shape)
  if ('fields' in shape) return { kind: 'struct', fields: typedColumns(shape.fields) }
  const item = 'items' in shape ? typeOf(shape.items) : undefined
  return item && { kind: 'list', item }
}

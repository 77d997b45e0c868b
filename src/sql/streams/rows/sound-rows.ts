import { pushAll } from '../../../base/arrays.ts'
import { fromWire } from '../../../base/errors.ts'
import { counted } from '../../../base/units.ts'
import { derived, type Dataset } from '../../../rdd/dataset/dataset.ts'
import { cacheWithSummaries, type InferredRows } from '../../../rdd/dataset/columns/inferred-columns.ts'
import { shownKey } from '../../../rdd/engine/builtins/key-builtins.ts'
import type { Summary } from '../../../rdd/engine/builtins/result-builtins.ts'
import { SchemaInferrer, type Inference, type RowSchema } from '../../../rdd/io/formats/schema/row-schema.ts'
import { origin, steps } from '../../../rdd/lineage/builders.ts'
import { implicitColumns } from '../../../rdd/lineage/implicit-columns.ts'
import { ancestry, builtin, type Lineage, type Probe } from '../../../rdd/lineage/lineage.ts'
import { runsUserCode } from '../../../rdd/lineage/user-code.ts'
import { FAULTS_SHOWN_MAX, type ResultRules } from '../../../rdd/plan/result-rules.ts'
import { containsKind, isScalar, VARCHAR } from '../../../rows/types/data-type.ts'
import type { ColumnTypes } from '../../../rows/types/declared-types.ts'
import { fieldNamed } from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { loadSnapshot } from '../../delta/log/table-log.ts'
import type { Destination } from '../../../rdd/plan/destination.ts'
import { newSchema } from '../../delta/write/table-layout.ts'
import type { CheckedTable } from '../../delta/write/table-schema.ts'
import { typedColumns } from '../../delta/write/wider-types.ts'
import { currentFences } from '../../delta/write/write-txn.ts'
import { sqlFailed, sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { checkedLineage } from './checked-lineage.ts'
import { mixedColumns } from './mixed-columns.ts'
import { ResultFence } from './result-fence.ts'

/**
 * Keeps the odd results of a batch out of the write to its result table. One job computes the results, checks each by
 * itself, and caches them. Only if they disagree among themselves, on the type or the spelling of a column, do further
 * jobs check the cached ones against the prevailing choice, and go on with the calls of those that lose.
 */

/** Each round settles all columns so far. Only the results of its retries and of `onError` can bring further ones. */
const ROUNDS_MAX = 4

type Options = Probe['options']

/** How a write types the rows. */
interface Typing {
  operator: string
  inference: Inference
  /** All columns, if the program has declared them. */
  columns: ColumnTypes | undefined
}

export interface SoundRows extends InferredRows {
  /** The types that are not inferred, including those that were chosen among several. */
  types: ColumnTypes
}

/** Cached result groups. */
interface Part {
  lineage: Lineage
  summaries: Summary[]
}

/** Computes the rows of a dataset that a write can store. Undefined unless they are results of a running loop. */
export async function soundRows(
  dataset: Dataset,
  destination: Destination,
  { operator, inference, columns }: Typing,
  options: Options,
): Promise<SoundRows | undefined> {
  const { files, connection } = dataset.environment
  const { signal } = options
  const fence = currentFences(connection).get(destination.path)
  const batch = fence instanceof ResultFence ? fence.batch : undefined
  if (batch === undefined || !hasResults(dataset.lineage, batch.rows, destination)) return undefined
  const table = await loadSnapshot(files, destination.path, { signal })
  const declared = columns === undefined ? inference.declared : Object.keys(columns)
  const { match, partitionBy = table?.metadata.partitionColumns ?? [] } = destination
  const isStored = (name: string): boolean => typeof match === 'string' || match.includes(folded(name))
  // Refuses a wrong `partitionBy` before any call. Only `columns` tells which names the results will have.
  const names = columns === undefined ? [...new Set(partitionBy.map(folded))] : declared
  if (table === undefined)
    newSchema(
      names.map(name => ({ name, type: VARCHAR })),
      partitionBy,
      [],
    )
  let rules: ResultRules = {
    key: batch.key,
    types: columns ?? inference.types,
    declared,
    nested: inference.nested,
    fallsBackToJson: inference.fallsBackToJson,
    // Objects reach a text column or a MAP as JSON.
    jsonColumns: inference.fallsBackToJson
      ? typedColumns(table)
          .filter(({ name, type }) => (isScalar(type) ? isStored(name) : containsKind(type, 'map')))
          .map(({ name }) => name.toLowerCase())
      : undefined,
    temporal: true,
    isClosed: columns !== undefined,
    partitionBy: partitionBy.filter(isStored).map(name => name.toLowerCase()),
    misspelt: [],
    unquoted: [],
    asText: [],
    table:
      table &&
      JSON.stringify({
        ...checkedTable(table, destination, declared, columns === undefined),
        implicit: implicitColumns(dataset.lineage),
      } satisfies CheckedTable),
  }
  using stack = new DisposableStack()
  const compute = async (groups: Lineage): Promise<Part> => {
    const summarized = steps(groups, operator, [
      { op: 'stream', fn: builtin('summarizeResults') },
      { op: 'stream', fn: builtin('noteStrays', [], [batch.key]) },
    ])
    const summaries: Summary[] = []
    const picking = { op: 'filter', fn: builtin('resultSummaries') } as const
    const take = (summary: Summary): void => void summaries.push(summary)
    const cache = await cacheWithSummaries(derived(dataset, summarized), operator, picking, take, options)
    return { lineage: stack.use(cache).dataset.lineage, summaries }
  }
  const recheck = (parts: readonly Part[], stricter: ResultRules): Promise<Part> => {
    const fn = builtin('recheckResults', [], [JSON.stringify(stricter)])
    return compute(steps(unionOf(parts), operator, [{ op: 'stream', fn }]))
  }
  const checked = await checkedLineage(dataset, batch.rows, rules, options)
  let parts = [await compute(checked.groups)]
  const all = [...parts[0]!.summaries]
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const summaries = parts.flatMap(part => part.summaries)
    const mixed = mixedColumns(summaries, schemaOf(summaries), rules, table)
    if (mixed === undefined) break
    // Inference lets the first value decide, and that type may hold all others.
    if (mixed.inferred !== undefined && !hasOdd(await recheck(parts, mixed.inferred))) break
    rules = mixed.prevailing
    const kept = await recheck(parts, rules)
    parts = [kept]
    if (kept.summaries.some(({ repeatable }) => repeatable > 0))
      parts.push(await compute(checked.resume!(kept.lineage, rules)))
    pushAll(
      all,
      parts.flatMap(part => part.summaries),
    )
  }
  const odd = all.flatMap(summary => summary.odd)
  const stop = all.find(summary => summary.stop !== undefined)?.stop
  if (stop !== undefined) destination.errors.push(fromWire(stop))
  else if (odd.length > 0) destination.errors.push(oddError(destination.path, batch.key, odd))
  // A stop or an odd result ends the loop, and the next run takes the keys again.
  if (batch.postpone() && destination.errors.length === 0)
    return {
      // A query needs the columns. A save would create the table with the types of rows that it does not store.
      seen: schemaOf(match === 'name' ? [] : all),
      types: rules.types,
      dataset: derived(dataset, { op: 'parallelize', ...origin(operator), slices: [] }),
      isCached: true,
      [Symbol.dispose]() {},
    }
  // A query may compute the key.
  if (match.length > 0)
    batch.strays = new Map(parts.flatMap(part => part.summaries).flatMap(({ strays = [] }) => [...strays]))
  const oddKeys = [...new Set(odd.flatMap(({ key }) => key ?? []))]
  const sound = steps(unionOf(parts), operator, [
    { op: 'flatMap', fn: builtin('soundRows', [], [batch.key, oddKeys]) },
  ])
  const seen = schemaOf(parts.flatMap(part => part.summaries))
  const held = stack.move()
  return {
    seen,
    types: rules.types,
    dataset: derived(dataset, sound),
    isCached: true,
    [Symbol.dispose]: () => held.dispose(),
  }
}

/** A query may also read other RDDs, which must keep all their rows. */
function hasResults(lineage: Lineage, batchRows: Lineage, { match }: Destination): boolean {
  if (!runsUserCode(lineage) && lineage.op !== 'parallelize') return false
  return match.length > 0 || ancestry(lineage).includes(batchRows)
}

/** @throws SQL_INVALID before any call, if the program declares a column that would make every result odd */
function checkedTable(
  { path, fields, metadata }: Snapshot,
  { match, mergesSchema }: Destination,
  declared: readonly string[],
  isInferred: boolean,
): CheckedTable {
  const unknown = declared.find(name => fieldNamed(fields, name) === undefined)
  if (unknown !== undefined && match === 'name' && !mergesSchema)
    throw sqlInvalid(
      `${path} has no column "${unknown}"; it has ${fields.map(({ name }) => name).join(', ')}`,
    )
  const partitionBy = metadata.partitionColumns.map(name => fieldNamed(fields, name)!.name)
  return { path, fields, partitionBy, match, mergesSchema, isInferred }
}

function unionOf(parts: readonly Part[]): Lineage {
  const parents = parts.map(({ lineage }) => lineage)
  return parents.length === 1 ? parents[0]! : { op: 'union', ...origin('union'), parents }
}

function hasOdd({ summaries }: Part): boolean {
  return summaries.some(({ odd, repeatable }) => odd.length + repeatable > 0)
}

function schemaOf(summaries: readonly Summary[]): RowSchema {
  const inferrer = new SchemaInferrer()
  // Merging changes nested kinds.
  for (const { schema } of summaries) inferrer.merge(structuredClone(schema))
  return inferrer.schema()
}

function oddError(path: string, names: readonly string[], odd: Summary['odd']): Error {
  const shown = odd.filter(({ fault }) => fault !== undefined).slice(0, FAULTS_SHOWN_MAX)
  const faults = shown.map(
    ({ key, fault }) =>
      `${key === undefined ? 'without its key' : `(${names.join(', ')}) = (${shownKey(key)})`}: ${fault}`,
  )
  if (odd.length > shown.length) faults.push(`and ${odd.length - shown.length} more`)
  const [verb, pronoun] = odd.length === 1 ? ['does', 'its key'] : ['do', 'their keys']
  return sqlFailed(
    `newRows(): ${counted(odd.length, 'result')} ${verb} not fit ${path}, so the next run takes ${pronoun} again. ` +
      `The other results are stored. Convert such a result in the function, or throw there and let onError give its row.` +
      `${odd.length === 1 ? ' ' : '\n  '}${faults.join('\n  ')}`,
  )
}

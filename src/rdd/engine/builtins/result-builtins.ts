import { ShoalError } from '../../../base/errors.ts'
import type { ColumnKind } from '../../io/formats/schema/column-kinds.ts'
import { SchemaInferrer, type RowSchema } from '../../io/formats/schema/row-schema.ts'
import {
  FAULTS_SHOWN_MAX,
  type ResultGroup,
  type ResultRules,
  type ResultSummary,
} from '../../plan/result-rules.ts'
import { isAsyncIterable, isIterable } from '../../task/blocks/iterables.ts'
import { ENGINE } from '../../task/config.ts'
import { RowSizes } from '../../task/row-sizes.ts'
import type { BuiltinFactory, Chunks, StreamFunction } from '../../task/stream-step.ts'
import { joinedChunks, settled, type CallResults } from '../calls/call-results.ts'
import { Caller, OddResult, type Invoke, type Review } from '../calls/caller.ts'
import { callEach, policyOf, type Called, type Calling } from '../calls/calling.ts'
import { storedCopy } from '../calls/copy-check.ts'
import { shownError } from '../calls/retries.ts'
import { abbreviate } from '../../task/failed-element.ts'
import { keyText } from './key-builtins.ts'
import { ResultCheck, type Inspected } from './result-check.ts'

/** The steps that separate the sound results of a batch of `newRows` from the odd ones (sql/streams/rows/sound-rows.ts). */

/** The most rows that wait for one query about their table. */
const CHECKED_AT_ONCE = 1_024
/** Further types of one column are not counted. */
const TALLIES_MAX = 64

export type Summary = ResultSummary<RowSchema, ColumnKind>

/** A group before `summarizeResults`, with the schema of each of its rows. */
interface Checked extends ResultGroup {
  schemas: RowSchema[]
}

/** The further argument of `mapAsync` and `flatMapAsync` if a save follows them directly. */
export interface CheckedCalls {
  /** The JSON of the `ResultRules`. */
  rules: string
  /** The elements are odd groups, whose calls go on. */
  isResumed: boolean
}

export const RESULT_BUILTINS: Record<string, BuiltinFactory> = {
  /** Makes a group of each row. */
  checkResults: (rules: string) =>
    checking(rules, (row, check) => {
      const result = check.inspect(row)
      return { results: [result], key: result.key }
    }),
  /** Checks the groups that were sound under other rules. */
  recheckResults: (rules: string) =>
    checking(rules, (element, check) =>
      isSound(element) ? { ...element, results: element.rows.map(row => check.inspect(row)) } : undefined,
    ),
  summarizeResults: (): StreamFunction =>
    async function* (chunks, _partition, _signal, task) {
      const inferrer = new SchemaInferrer()
      const summary: Omit<Summary, 'schema' | 'stop'> = { tallies: new Map(), odd: [], repeatable: 0 }
      for await (const chunk of chunks as AsyncIterable<Iterable<Checked>>)
        yield Array.from(chunk, ({ schemas, ...group }) => {
          const { key, fault, call } = group
          for (const schema of schemas) tally(summary.tallies, schema)
          for (const schema of schemas) inferrer.merge(schema)
          if (fault !== undefined && call !== undefined) summary.repeatable += 1
          else if (fault !== undefined)
            summary.odd.push(summary.odd.length < FAULTS_SHOWN_MAX ? { key, fault } : { key })
          return group
        })
      const { stop } = task.calls
      yield [{ ...summary, schema: inferrer.schema(), stop: stop && task.reportOf(stop.error) }]
    },
  resultSummaries: () => (element: ResultGroup | Summary) => 'schema' in element,
  repeatableResults: () => (element: ResultGroup | Summary) =>
    'rows' in element && element.fault !== undefined && element.call !== undefined,
  /** The rows to save. A key with an odd row gets none, because a later run would take it for done. */
  soundRows(key: readonly string[], oddKeys: readonly string[]) {
    const odd = new Set<string | undefined>(oddKeys)
    return (element: unknown) => {
      if (!isSound(element) || odd.has(element.key)) return []
      return odd.size === 0 ? element.rows : element.rows.filter(row => !odd.has(keyText(key, row)))
    }
  },
}

function isSound(element: unknown): element is ResultGroup {
  return (
    typeof element === 'object' &&
    element !== null &&
    'rows' in element &&
    Reflect.get(element, 'fault') === undefined
  )
}

function rulesOf(json: string): ResultRules {
  return JSON.parse(json)
}

type Unchecked = Pick<ResultGroup, 'key' | 'call'> & { results: Inspected[] }

function checking(
  rules: string,
  inspect: (element: unknown, check: ResultCheck) => Unchecked | undefined,
): StreamFunction {
  return async function* (chunks, _partition, signal, task) {
    const check = await ResultCheck.open(rulesOf(rules), task, signal)
    const checked = (groups: Unchecked[]): Promise<Checked[]> =>
      Promise.all(groups.map(async group => groupOf(group, await check.faultIn(group.results))))
    const sizes = new RowSizes()
    const waiting: Unchecked[] = []
    let bytes = 0
    for await (const chunk of chunks)
      for (const element of chunk) {
        const group = inspect(element, check)
        if (group === undefined) continue
        bytes += sizes.next(element)
        if (waiting.push(group) < CHECKED_AT_ONCE && bytes < ENGINE.sliceBytes) continue
        yield await checked(waiting.splice(0))
        bytes = 0
      }
    yield await checked(waiting)
  }
}

function groupOf({ results, key, call }: Unchecked, fault: string | undefined): Checked {
  const sound = fault === undefined ? results.filter(result => 'row' in result) : []
  return { rows: sound.map(({ row }) => row), schemas: sound.map(({ schema }) => schema), key, fault, call }
}

function tally(tallies: Summary['tallies'], { columns }: RowSchema): void {
  for (const [name, kind] of columns) {
    const ofColumn = tallies.getOrInsertComputed(name, () => new Map())
    // The name of a type would not tell an empty list from one of texts.
    const type = JSON.stringify(kind, (_, part: unknown) => (part instanceof Map ? [...part] : part))
    const known = ofColumn.get(type)
    if (known !== undefined) known.count += 1
    // Merging schemas changes their nested kinds.
    else if (ofColumn.size < TALLIES_MAX) ofColumn.set(type, { kind: structuredClone(kind), count: 1 })
  }
}

/** `mapAsync` or `flatMapAsync` that yields a group for each call. An odd result counts as a failed try. */
export function checkedCalls(
  operator: string,
  fn: Called,
  { concurrency, retries, rules, isResumed }: CheckedCalls & { concurrency: number; retries: number },
): StreamFunction {
  return async function* (chunks: Chunks, _partition, signal, task) {
    const check = await ResultCheck.open(rulesOf(rules), task, signal)
    const policy = policyOf(operator, fn, retries)
    const calling = { fn, caller: new Caller(policy, task, signal), signal, task }
    const call = async (input: unknown): Promise<CallResults> => await checkedCall(input, calling, check)
    if (!isResumed) return yield* joinedChunks(callEach(chunks, call, concurrency, calling))
    // These calls are not for consecutive rows, and no failure of theirs may cost the other results.
    const resume = async ({ key, fault, call: earlier }: ResultGroup): Promise<CallResults> => {
      const { input, tries } = earlier!
      try {
        const { ready } = await checkedCall(input, calling, check, { tries, error: new OddResult(fault) })
        return { ready }
      } catch (error) {
        if (error instanceof ShoalError || signal.aborted) throw error
        return {
          ready: [groupOf({ results: [], key }, `${fault}; its retry has failed with ${shownError(error)}`)],
        }
      }
    }
    yield* joinedChunks(
      callEach(chunks as AsyncIterable<Iterable<ResultGroup>>, resume, concurrency, calling),
    )
  }
}

async function checkedCall(
  input: unknown,
  { fn, caller, signal }: Calling,
  check: ResultCheck,
  earlier?: Review['earlier'],
): Promise<CallResults> {
  const { operator, retries, onError } = caller.policy
  // The function may change its input.
  const key = check.keyOf(input)
  let results: Inspected[] = []
  const inspected = async (returned: unknown, abandoned: AbortSignal): Promise<Inspected[]> => {
    const result = await returned
    if (operator === 'mapAsync') return [check.inspect(result)]
    if (!isIterable(result) && !isAsyncIterable(result))
      return [{ key, fault: `the result is ${abbreviate(result)}, and not a list of rows` }]
    const all: Inspected[] = []
    for await (const row of Array.isArray(result) ? await settled(result) : result) {
      abandoned.throwIfAborted()
      all.push(check.inspect(row))
    }
    return all
  }
  const invoke: Invoke = (...further) => inspected(fn(input, ...further), further[0]?.signal ?? signal)
  const review: Review = {
    earlier,
    async check(result) {
      results = result as Inspected[]
      const fault = await check.faultIn(results)
      if (fault !== undefined) throw new OddResult(fault)
    },
  }
  const ended = (fault: string | undefined, call?: ResultGroup['call']): Checked[] => [
    groupOf({ results, key: key ?? results.find(each => each.key !== undefined)?.key, call }, fault),
  ]
  try {
    const { result, tries, failure } = await caller.call(input, invoke, review)
    if (failure === undefined)
      return {
        ready: ended(undefined, retries > 0 || onError !== undefined ? repeatable(input, tries) : undefined),
      }
    results = await inspected(result, signal)
    const fault = await check.faultIn(results)
    return { ready: ended(fault && `in the result of onError, ${fault}`), failure }
  } catch (error) {
    if (!(error instanceof OddResult)) throw error
    return { ready: ended(error.message), failure: { error, input } }
  }
}

/** Undefined if a stored copy of the input would differ from it. */
function repeatable(input: unknown, tries: number): ResultGroup['call'] {
  const copy = storedCopy(input)
  return copy === input || copy !== undefined ? { input: copy, tries } : undefined
}

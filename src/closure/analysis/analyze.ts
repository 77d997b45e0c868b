import { CapturedValues, ownFunction, type SerializedFunction } from './captured.ts'
import { allOf, Conditions } from './conditions.ts'
import { contentOf, Heap } from './heap.ts'
import type { IntegerUse } from './integer-uses.ts'
import { Interpreter } from './interpreter.ts'
import {
  bounded,
  covers,
  elementNeed,
  isMarked,
  needAt,
  needOfFields,
  NOTHING,
  REORDERED,
  TRACED,
  union,
  WHOLE,
  wholeFor,
  type FieldsNeed,
  type Key,
  type Need,
} from './need.ts'
import { Origins } from './origins.ts'
import { conditionOnRow } from './passed-fields.ts'
import type { RowCondition } from './row-condition.ts'
import {
  LEVELS,
  newSite,
  Unsupported,
  type Container,
  type Input,
  type Level,
  type Origin,
  type Value,
  type Values,
} from './values.ts'

/**
 * Static analysis of a user function: which fields of its arguments it reads, and whether it has side effects. The RDD
 * optimizer calls `analyze` to prune fields and push down filters. The analysis never runs the function, and is
 * conservative: code that it does not understand counts as reading whole values and as having side effects.
 */

export type Callable =
  | ({ kind: 'closure' } & SerializedFunction)
  /** The function that `source` returns for these arguments. */
  | { kind: 'factory'; source: string; args: readonly Callable[] }
  /** Plain data, as an argument of a factory. */
  | { kind: 'data' }

export interface Assumptions {
  arity: number
  /** What the arguments may contain. */
  level: Level
  /** No function of the job has side effects, so captured objects never change. */
  areCapturesConstant: boolean
}

export interface Analysis {
  /** Calling it again could give another result, or would repeat a side effect. */
  hasEffects: boolean
  /** It adds to an accumulator. */
  accumulates: boolean
  /** It changes its arguments, or the fields of an object. */
  mutates: boolean
  /** What its result may contain. */
  level: Level
  /**
   * For a filter, a condition on the rows that it must be called for; undefined if it must see all.
   * @param after What later filters require of the rows.
   */
  conditionAsFilter(after?: RowCondition): RowCondition | undefined
  /** For a map, a condition on the rows that it must be called for. @param after What later filters require of its results. */
  conditionAsMap(after: RowCondition): RowCondition | undefined
  /** The parts of each argument that it reads, given the parts of its result that later operators read. */
  demand(result: Need): Demand
  /** The parts of the arguments that this part of its result is. Undefined if it may be anything else. */
  originsOf(path: readonly Key[]): Origin[] | undefined
  integerUses(): IntegerUse[]
  assertInvariants(): void
}

export interface Demand {
  args: Need[]
  /** It creates the object that the need marks as TRACED, probably with several fields that nobody reads. */
  createsWideRow: boolean
}

/** With fewer unread fields in an object literal, pruning them saves less than the copy costs. */
const UNREAD_FIELDS_MIN = 3

export function analyze(callable: Callable, { arity, level, areCapturesConstant }: Assumptions): Analysis {
  const heap = new Heap(level)
  const interpreter = new Interpreter(heap)
  const inputs = Array.from({ length: arity }, (): Input => ({ kind: 'input', children: new Map() }))
  const call = { site: newSite(), receiver: [heap.missing], args: inputs.map(input => [input]) }
  let result: Values
  try {
    const callee = loaded(callable, areCapturesConstant, interpreter)
    do {
      heap.hasChanged = false
      result = interpreter.call(callee(), call)
      for (const value of heap.reachable(result)) handOver(value, areCapturesConstant, heap)
    } while (heap.hasChanged)
  } catch (error) {
    // Deeply nested code may overflow the stack.
    if (!(error instanceof Unsupported || error instanceof RangeError)) throw error
    return worstCase(inputs.map(() => wholeFor(heap.reader)))
  }
  const { hasEffects, accumulates, mutates } = heap
  const [frame] = call.site.calls.values()
  const row = inputs[0]!
  const isObservable = hasEffects || accumulates || mutates || interpreter.throws
  heap.finish()
  const origins = new Origins(heap, inputs)
  let integerUses: IntegerUse[] | undefined
  return {
    hasEffects,
    accumulates,
    mutates,
    level: heap.levelOf(result),
    conditionAsFilter(after) {
      if (isObservable || frame === undefined) return undefined
      return allOf([new Conditions(interpreter, row).ofCall(frame, true), after])
    },
    conditionAsMap: after => (isObservable ? undefined : conditionOnRow(after, { row, result, heap })),
    demand: need => demandOf(result, need, inputs, heap),
    originsOf: path => origins.of(result, path),
    integerUses: () => (integerUses ??= heap.integers.found(values => origins.of(values, []))),
    assertInvariants: () => heap.assertInvariants(inputs),
  }
}

function worstCase(args: Need[]): Analysis {
  return {
    hasEffects: true,
    accumulates: true,
    mutates: true,
    level: LEVELS.unknown,
    conditionAsFilter: () => undefined,
    conditionAsMap: () => undefined,
    demand: () => ({ args, createsWideRow: false }),
    originsOf: () => undefined,
    integerUses: () => [],
    assertInvariants() {},
  }
}

/** Returns a function that evaluates the callable once more, for the next pass. */
function loaded(callable: Callable, areCapturesConstant: boolean, interpreter: Interpreter): () => Values {
  if (callable.kind === 'data') return () => [interpreter.heap.data]
  if (callable.kind === 'closure') {
    const captured = new CapturedValues(callable, areCapturesConstant, interpreter)
    return () => captured.root()
  }
  const factory = ownFunction(callable.source, interpreter)
  const args = callable.args.map(arg => loaded(arg, areCapturesConstant, interpreter))
  const site = newSite()
  return () => interpreter.call([factory], { site, receiver: [], args: args.map(arg => arg()) })
}

/** Later operators may call or change a part of the result, even while a generator is still using it. */
function handOver(value: Value, areCapturesConstant: boolean, heap: Heap): void {
  if (value.kind === 'closure') heap.expose([value])
  if (value.kind !== 'container') return
  if (!value.isCaptured) heap.add(value.others, [heap.addedLater])
  else if (!areCapturesConstant) heap.expose([value])
}

/** Follows the need of the result back to the inputs that it holds, and adds what the function reads itself. */
function demandOf(result: Values, need: Need, inputs: readonly Input[], heap: Heap): Demand {
  // One value may be reached on several paths. Its needs are merged, so that reordering it on one affects the others.
  const passed = new Map<Value, Need>()
  let createsWideRow = false
  const visit = (values: Iterable<Value>, part: Need = NOTHING): void => {
    for (const value of values) {
      const before = passed.get(value) ?? NOTHING
      if (covers(before, part)) continue
      const merged = union(before, part)
      passed.set(value, merged)
      createsWideRow ||= part.kind === 'fields' && isMarked(part, TRACED) && isWide(value, part, heap)
      if (value.kind === 'container' && !value.isCaptured) visitContent(value, merged)
    }
  }
  const visitContent = (container: Container, part: Need): void => {
    const { type, fields, others, spreads, initial, isReadByKey } = container
    if (part.kind === 'whole') return visit([...contentOf(container), ...spreads], part)
    // Entries of maps and sets are not followed. A generator may read an array after a later step has reordered it.
    if (type === 'map' || type === 'set' || (isReadByKey && isMarked(part, REORDERED)))
      return visitContent(container, WHOLE)
    for (const [key, cell] of fields) visit(cell, needAt(part, key))
    visit(others, elementNeed(part))
    const isFromSpread = ([key]: [Key, Need]): boolean => typeof key !== 'string' || initial.get(key) !== true
    visit(spreads, needOfFields(part.fields.entries().filter(isFromSpread)))
  }
  visit(result, need)
  const needOf = (input: Input): Need => {
    const read =
      input.whole ?? needOfFields(input.children.entries().map(([key, child]) => [key, needOf(child)]))
    return union(read, passed.get(input) ?? NOTHING)
  }
  return { args: inputs.map(input => bounded(needOf(input))), createsWideRow }
}

function isWide(value: Value, need: FieldsNeed, heap: Heap): boolean {
  if (value.kind !== 'container' || value.type !== 'object') return value === heap.parsed
  return [...value.fields.keys()].filter(key => !need.fields.has(key)).length >= UNREAD_FIELDS_MIN
}

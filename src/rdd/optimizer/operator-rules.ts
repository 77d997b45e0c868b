import { hash } from 'node:crypto'
import { analyze, type Analysis, type Callable } from '../../closure/analysis/analyze.ts'
import { UNKNOWN_FUNCTION } from '../../closure/analysis/captured.ts'
import {
  ANY,
  elementNeed,
  isIndex,
  needAt,
  NOTHING,
  union,
  WHOLE,
  within,
  type Key,
  type Need,
} from '../../closure/analysis/need.ts'
import { LEVELS, type Level, type Origin } from '../../closure/analysis/values.ts'
import type { RowCondition } from '../../closure/index.ts'
import { builtinModel } from '../engine/builtins.ts'
import { pureNodesOf } from '../lineage/assemble-plan.ts'
import { withoutPlainPolicy } from '../plan/graph/calls.ts'
import { closureRefs } from '../plan/graph/plan-graph.ts'
import type { Action, FunctionRef, Plan, PlanNode, Step } from '../plan/plan.ts'

/**
 * What each kind of plan node needs of its parents. Most rules are a *model*: a function over whole partitions that treats
 * elements as the engine does. Models never run. Their source is analysed together with the user's functions, so they may refer
 * only to their parameters and to globals.
 */

type Elements = Iterable<unknown>
type Pairs = Iterable<readonly [unknown, unknown]>
type Fn<Result = unknown> = (...values: unknown[]) => Result
type Model = (...parts: never[]) => unknown

const STEPS: Record<Step['op'], Model> = {
  map: (fn: Fn) =>
    function* (elements: Elements) {
      for (const element of elements) yield fn(element)
    },
  filter: (fn: Fn) =>
    function* (elements: Elements) {
      for (const element of elements) if (fn(element)) yield element
    },
  flatMap: (fn: Fn<Elements>) =>
    function* (elements: Elements) {
      for (const element of elements) yield* fn(element)
    },
  mapPartitions: (fn: Fn, index: number) => (elements: Elements) => fn(elements, index),
  stream: (fn: Fn) => fn,
  // Keys are compared by content, so they are needed whole.
  sort: (keyOf: Fn) =>
    function* (elements: Elements) {
      for (const element of elements) if (JSON.stringify(keyOf(element))) yield element
    },
}

/** Each takes the partition function first. A variable that is assigned twice stands for any number of merges. */
const SHUFFLES: Record<Extract<PlanNode, { op: 'shuffle' }>['combine']['kind'], Model> = {
  none: (partitionOf: Fn) =>
    function* (pairs: Pairs) {
      for (const [key, value] of pairs) if (JSON.stringify([key, partitionOf(key)])) yield [key, value]
    },
  group: (partitionOf: Fn) =>
    function* (pairs: Pairs) {
      for (const [key, value] of pairs)
        if (JSON.stringify([key, partitionOf(key)])) yield [key, Array.of(value)]
    },
  reduce: (partitionOf: Fn, reduce: Fn) =>
    function* (pairs: Pairs) {
      for (const [key, value] of pairs) {
        let result = value
        result = reduce(result, result)
        if (JSON.stringify([key, partitionOf(key)])) yield [key, result]
      }
    },
  aggregate: (partitionOf: Fn, create: Fn, mergeValue: Fn, mergeCombiners: Fn) =>
    function* (pairs: Pairs) {
      for (const [key, value] of pairs) {
        let result = create(value)
        result = mergeValue(result, value)
        result = mergeCombiners(result, result)
        if (JSON.stringify([key, partitionOf(key)])) yield [key, result]
      }
    },
}

/** Each returns the rows that are sent to the requester. Other actions need whole elements. */
const ACTIONS: Partial<Record<Action['kind'], Model>> = {
  count: () => () => [],
  fold: (fold: Fn, _index: number, zero: unknown) => (elements: Elements) => {
    let result = zero
    for (const element of elements) result = fold(result, element)
    return [result]
  },
  reduce: (reduce: Fn) => (elements: Elements) => {
    let result: unknown
    for (const element of elements) result = reduce(result, (result = element))
    return [result]
  },
  forEach: (fn: Fn) => (elements: Elements) => {
    for (const element of elements) fn(element)
  },
  partition: (fn: Fn, index: number) => (elements: Elements) => [fn(elements, index)],
}

const ZIP: Model =
  (fn: Fn, index: number) =>
  (first: Elements, second: Elements, ...others: Elements[]) =>
    fn([first, second, ...others], index)
const ALL_ELEMENTS: Model = () => (elements: Elements) => elements
const ONE_CALL: Model = (fn: Fn) => (row: unknown) => fn(row)

const PASS_ELEMENTS = new Set<PlanNode['op']>(['union', 'coalesce', 'prune'])

const DATA: Callable = { kind: 'data' }
const IDENTITY: FunctionRef = { kind: 'builtin', name: 'identity' }
/** The analysis knows nothing of the global object, so it stands for unknown code. */
const OPAQUE: Callable = { kind: 'factory', source: '() => globalThis', args: [] }

/** Bounds the memory of cached analyses. Each holds its closures, which take up to 12 times more once decoded. */
const CACHE = { bytesMax: 32 << 20, entryBytes: 32 << 10, expansion: 12 } as const
const analyses = new Map<string, Analysis>()
let cachedBytes = 0

/** One node or step, analysed. */
export interface Operator extends Omit<Analysis, 'conditionAsFilter' | 'conditionAsMap'> {
  /**
   * Present if it treats each element by itself, whatever its position. Given a condition on the outputs that matter, it
   * returns one on the inputs that do. Undefined stands for all elements.
   */
  conditionBefore?: (after: RowCondition | undefined) => RowCondition | undefined
}

export interface Premises {
  /** No function of the plan changes a captured object. */
  areCapturesConstant: boolean
  /** Treats all functions as if they were passed to `pure()`, to find out whether that would help. */
  areAllPure: boolean
}

/** For operators that call no function. */
const INERT = {
  hasEffects: false,
  accumulates: false,
  mutates: false,
  integerUses: () => [],
  assertInvariants() {},
} satisfies Partial<Operator>

/**
 * Tells `Optimizer`, for each operator of one plan, which parts of an input element it *needs* to produce what its
 * readers use. Unknown code is assumed to need whole elements.
 */
export class OperatorRules {
  /** The level of rows that were stored or sent in the row codec. */
  readonly decodedLevel: Level
  /** A function of the user may have changed a captured object. */
  hasUserEffects = false
  /** Stands for an encoded argument of a builtin. */
  readonly #decoded: Callable
  readonly #plan: Plan
  readonly #areCapturesConstant: boolean
  readonly #areAllPure: boolean
  /** The captured objects that several functions refer to. */
  readonly #sharedKeys = new Set<number>()

  constructor(plan: Plan, { areCapturesConstant, areAllPure }: Premises) {
    this.#areAllPure = areAllPure
    this.#plan = plan
    this.#areCapturesConstant = areCapturesConstant
    this.decodedLevel = plan.classes === undefined ? LEVELS.own : LEVELS.unknown
    this.#decoded = plan.classes === undefined ? DATA : OPAQUE
    if (areCapturesConstant) return
    const keys = closureRefs([plan.nodes, plan.action]).flatMap(({ links }) => links?.objects ?? [])
    for (const [key, uses] of Map.groupBy(keys, ([, each]) => each))
      if (uses.length > 1) this.#sharedKeys.add(key)
  }

  /** The operators that a node with parents applies in turn. */
  ofNode(node: PlanNode, parents: number, level: Level): Operator[] {
    if (node.op === 'steps') {
      let before = level
      return node.steps.map(step => {
        const operator = this.#ofStep(step, before)
        before = operator.level
        return operator
      })
    }
    if (node.op === 'shuffle') {
      const fns = shuffleFunctions(node).map(fn => this.#callable(fn))
      return [this.#modelled(SHUFFLES[node.combine.kind], fns, level)]
    }
    if (node.op === 'zip') return [this.#modelled(ZIP, [this.#callable(node.fn), DATA], level, parents)]
    const demand: Operator['demand'] = need => ({
      args: Array.from({ length: parents }, (_, side) => needOfSide(node, need, side)),
      createsWideRow: false,
    })
    const originsOf: Operator['originsOf'] = path => originsInParents(node, path, parents)
    const operator = { ...INERT, level, demand, originsOf }
    return [PASS_ELEMENTS.has(node.op) ? { ...operator, conditionBefore: after => after } : operator]
  }

  ofAction(level: Level): Operator {
    const { action } = this.#plan
    const args = 'fn' in action ? [this.#callable(action.fn), DATA, this.#decoded] : []
    return this.#modelled(ACTIONS[action.kind] ?? ALL_ELEMENTS, args, level)
  }

  #ofStep(step: Step, level: Level): Operator {
    const fn = this.#callable(step.op === 'sort' ? step.by : step.fn)
    const operator = this.#modelled(STEPS[step.op], [fn, DATA], level)
    const ofCall = (): Analysis => this.#analysis(ONE_CALL, [fn], level, 1)
    if (step.op === 'filter')
      return { ...operator, conditionBefore: after => ofCall().conditionAsFilter(after) }
    // A builtin may count its calls.
    if (step.op !== 'map' || fn.kind !== 'closure') return operator
    return { ...operator, conditionBefore: after => after && ofCall().conditionAsMap(after) }
  }

  #modelled(model: Model, args: readonly Callable[], before: Level, arity = 1): Operator {
    const analysis = this.#analysis(model, args, before, arity)
    if (analysis.hasEffects && closuresIn(args).length > 0) this.hasUserEffects = true
    const demand: Operator['demand'] = need => {
      const partitions = analysis.demand(within(ANY, need))
      return { ...partitions, args: partitions.args.map(elementNeed) }
    }
    return {
      ...analysis,
      demand,
      originsOf: path => analysis.originsOf([ANY, ...path])?.map(inElement),
      integerUses: () =>
        analysis
          .integerUses()
          .map(use => ({ ...use, bigints: use.bigints.map(inElement), numbers: use.numbers.map(inElement) })),
    }
  }

  #analysis(model: Model, args: readonly Callable[], level: Level, arity: number): Analysis {
    const callable = { kind: 'factory', source: String(model), args } as const
    const assumptions = { arity, level, areCapturesConstant: this.#areCapturesConstant }
    if (cachedBytes > CACHE.bytesMax) {
      analyses.clear()
      cachedBytes = 0
    }
    return analyses.getOrInsertComputed(
      `${arity} ${level} ${this.#areCapturesConstant} ${keyOf(callable)}`,
      () => {
        const encodedBytes = closuresIn(args).reduce((sum, { length }) => sum + length, 0)
        cachedBytes += CACHE.entryBytes + CACHE.expansion * encodedBytes
        return analyze(callable, assumptions)
      },
    )
  }

  #callable(ref: FunctionRef): Callable {
    if (ref.kind === 'closure') {
      const { objects = [], variables = [] } = ref.links ?? {}
      const pure = pureNodesOf(this.#plan, ref.id)
      const links = { objects: objects.filter(([, key]) => this.#sharedKeys.has(key)), variables }
      return {
        kind: 'closure',
        bytes: this.#plan.closures[ref.id]!,
        links,
        pure: this.#areAllPure ? [...pure, 'root'] : pure,
      }
    }
    const fns = (ref.fns ?? []).map(fn => this.#callable(withoutPlainPolicy(fn)))
    const args = (ref.args ?? []).map(arg => (arg instanceof Uint8Array ? this.#decoded : DATA))
    const source = String(builtinModel(ref.name) ?? UNKNOWN_FUNCTION)
    return { kind: 'factory', source, args: [...fns, ...args] }
  }
}

/** The arguments of a shuffle's model. */
function shuffleFunctions({ by, combine }: Extract<PlanNode, { op: 'shuffle' }>): FunctionRef[] {
  const partitionOf = by.kind === 'custom' ? by.fn : IDENTITY
  if (combine.kind === 'aggregate')
    return [partitionOf, combine.create, combine.mergeValue, combine.mergeCombiners]
  return 'fn' in combine ? [partitionOf, combine.fn] : [partitionOf]
}

/** The rule for nodes that call no function. */
function needOfSide({ op }: PlanNode, need: Need, side: number): Need {
  const part = (whole: Need, index: number): Need => needAt(whole, String(index)) ?? NOTHING
  if (op === 'cartesian') return part(need, side)
  if (op === 'cogroup') return union(within('0', WHOLE), within('1', elementNeed(part(part(need, 1), side))))
  return PASS_ELEMENTS.has(op) ? need : WHOLE
}

/** Like `needOfSide`, for `originsOf`. */
function originsInParents({ op }: PlanNode, path: readonly Key[], parents: number): Origin[] | undefined {
  const [first, side, index, ...inValue] = path
  const isSide = (key: Key | undefined): boolean => typeof key === 'string' && Number(key) < parents
  if (op === 'cartesian')
    return isSide(first) ? [{ argument: Number(first), path: path.slice(1) }] : undefined
  if (op === 'cogroup' && first === '1' && isSide(side) && index !== undefined && isIndex(index))
    return [{ argument: Number(side), path: ['1', ...inValue] }]
  const passes = PASS_ELEMENTS.has(op) || (op === 'cogroup' && first === '0')
  return passes ? Array.from({ length: parents }, (_, argument) => ({ argument, path })) : undefined
}

/** The arguments of models are whole partitions. */
function inElement({ argument, path }: Origin): Origin {
  return { argument, path: path.slice(1) }
}

function closuresIn(callables: readonly Callable[]): Uint8Array[] {
  return callables.flatMap(each =>
    each.kind === 'closure' ? [each.bytes] : each.kind === 'data' ? [] : closuresIn(each.args),
  )
}

function keyOf(callable: Callable): string {
  if (callable.kind === 'closure')
    return hash('sha256', callable.bytes) + JSON.stringify([callable.links, callable.pure])
  return callable.kind === 'data' ? 'data' : `${callable.source}(${callable.args.map(keyOf).join()})`
}

import { randomUUID } from 'node:crypto'
import { inspect } from 'node:util'
import { ASYNC_CALLS } from '../../config.ts'
import { checkFunction, checkWholeNumber, invalid } from '../arguments.ts'
import { steps } from '../builders.ts'
import { builtin, type Lineage, type UserFunction } from '../lineage.ts'
import { operatorFn, setupFn, type Operand } from '../operand.ts'

/** Operators that call asynchronous functions and external commands. */

/** The options that `mapAsync`, `flatMapAsync`, `forEachAsync` and `mapBatches` share. */
interface CallOptions<Input, Replacement> {
  /**
   * How often a call that throws or rejects is repeated. The first wait is 100 to 200 ms, and the range doubles with
   * each retry, up to 5 to 10 s. If the error, or one that it wraps, has `retryAfterMs`, or a Retry-After in its
   * `headers`, `responseHeaders` or `response.headers`, the task begins no call for that long. A wait above five
   * minutes stops the job, whatever the options.
   *
   * Without `onError`, on a mesh of several peers, a row gets twice these tries: in its task once another call has
   * succeeded there, and otherwise in a second attempt of the task on another peer. In a loop of `newRows` it always
   * gets them in its task.
   * @default 0
   */
  retries?: number
  /**
   * A try that takes longer fails with a `TimeoutError`. The function then gets `{ signal }` as a further argument, to
   * pass on to its requests. A timeout cannot interrupt synchronous code.
   * @default no limit
   */
  timeoutMs?: number
  /**
   * The most calls that begin each second in the whole stage, retries included. It is divided evenly among the tasks
   * that can run at once. Jobs do not share it.
   * @default no limit
   */
  ratePerSecond?: number
  /**
   * Stops the job, in spite of `onError`, when the calls for this many consecutive rows of a task have failed their last
   * try. With `onError`, a task or a job also stops if all its calls fail, for at least 10 rows. `Infinity` turns both
   * rules off. A loop of `newRows` first stores the results that it has.
   * @default 20 with `onError`
   */
  stopAfterFailures?: number
  /**
   * Runs after the last try of a call has failed, and may be async. Its result replaces that of the call, so that the
   * job goes on, within `stopAfterFailures`. If it throws, the call counts as failed without a replacement.
   */
  onError?: (error: unknown, input: Input) => Replacement
}

/**
 * Options of `mapAsync`, `flatMapAsync` and `forEachAsync`.
 * @typeParam Element What `onError` gets: an element of the RDD.
 * @typeParam Replacement What `onError` returns: a row for `mapAsync`, and an iterable of rows for `flatMapAsync`.
 */
export interface AsyncOptions<Element = unknown, Replacement = never> extends CallOptions<
  Element,
  Replacement
> {
  /** The most unfinished calls in each partition, including those that wait for a retry. @default 16 */
  concurrency?: number
}

/**
 * Options of `mapBatches`. `retries` applies to `setup` too.
 * @typeParam Resource What `setup` returns.
 * @typeParam Element An element of the RDD. `onError` gets an array of them.
 * @typeParam Replacement What `onError` returns: an iterable of rows.
 */
export interface BatchOptions<Resource = unknown, Element = unknown, Replacement = never> extends CallOptions<
  Element[],
  Replacement
> {
  /** The number of rows in each call. The last batch of a partition may have fewer, but none is empty. @default 64 */
  batchSize?: number
  /**
   * The most unfinished calls in each partition. At 1, the results of a call pass the next operators before the next
   * call begins, so a model may reuse its output buffer. Above 1 it must not.
   * @default 1
   */
  concurrency?: number
  /**
   * Loads what all calls need, such as a model or a connection pool, and may be async. It runs when a worker gets its
   * first batch. The worker reuses the result for later tasks and actions of this program, as long as the function and
   * its captured values are the same. A worker keeps the four most recently used results, and calls
   * `Symbol.asyncDispose` or `Symbol.dispose` of one that it evicts. A failure is not cached.
   */
  setup?: () => Resource
}

/** The further argument of a function whose operator has `timeoutMs`. */
export interface CallContext {
  /** Aborts at the timeout, and when the task needs no more results. */
  signal: AbortSignal
}

/** Rows: enough to amortize a call of a model or a service, and within the limits of most. */
const BATCH_SIZE = 64

/** @param operator The name of a builtin, too. */
export function callAsync(
  parent: Operand,
  operator: 'mapAsync' | 'flatMapAsync' | 'forEachAsync',
  fn: UserFunction,
  options: AsyncOptions<never, unknown>,
): Lineage {
  const { concurrency = ASYNC_CALLS.concurrency, retries = 0 } = options
  const each = withPolicy(parent, operator, fn, options)
  checkWholeNumber(operator, 'the concurrency', concurrency, 1)
  checkWholeNumber(operator, 'retries', retries, 0)
  return steps(parent.lineage, operator, [
    { op: 'stream', fn: builtin(operator, [each], [concurrency, retries]) },
  ])
}

export function mapBatches(
  parent: Operand,
  fn: UserFunction,
  options: BatchOptions<unknown, never, unknown>,
): Lineage {
  const { batchSize = BATCH_SIZE, setup, retries = 0, concurrency = 1 } = options
  const operator = 'mapBatches'
  const fns = [withPolicy(parent, operator, fn, options, concurrency)]
  if (setup !== undefined) {
    checkFunction(setup, operator, ' as its setup')
    fns.push(setupFn(parent, setup, operator))
  }
  checkWholeNumber(operator, 'batchSize', batchSize, 1)
  checkWholeNumber(operator, 'the concurrency', concurrency, 1)
  checkWholeNumber(operator, 'retries', retries, 0)
  return steps(parent.lineage, operator, [
    { op: 'stream', fn: builtin(operator, fns, [{ batchSize, retries }]) },
  ])
}

/** Attaches the options that are not among the step's settings to the function, which is where stored plans have them. */
function withPolicy(
  parent: Operand,
  operator: string,
  fn: UserFunction,
  options: CallOptions<never, unknown>,
  concurrentBatches = 1,
): ReturnType<typeof operatorFn> {
  const { onError, timeoutMs, ratePerSecond } = options
  const { stopAfterFailures = onError === undefined ? undefined : ASYNC_CALLS.stopAfterFailures } = options
  const called = operatorFn(parent, fn, operator)
  const settings: Record<string, number | string | boolean> = { stopsAtLongWait: true }
  if (timeoutMs !== undefined) settings['timeoutMs'] = positive(operator, 'timeoutMs', timeoutMs)
  if (ratePerSecond !== undefined)
    settings['ratePerSecond'] = positive(operator, 'ratePerSecond', ratePerSecond)
  if (stopAfterFailures !== undefined) {
    if (stopAfterFailures !== Infinity) checkWholeNumber(operator, 'stopAfterFailures', stopAfterFailures, 1)
    settings['stopAfterFailures'] = stopAfterFailures
  }
  if (concurrentBatches > 1) settings['concurrency'] = concurrentBatches
  if (onError === undefined) return builtin('withPolicy', [called], [settings])
  checkFunction(onError, operator, ' as onError')
  if (stopAfterFailures !== Infinity) settings['tallyId'] = randomUUID()
  return builtin('withPolicy', [called, operatorFn(parent, onError, operator)], [settings])
}

function positive(operator: string, name: string, value: number): number {
  if (Number.isFinite(value) && value > 0) return value
  throw invalid(`${operator}(): ${name} must be a finite number above 0, not ${inspect(value)}`)
}

export function pipe(
  parent: Operand,
  command: string | readonly string[],
  env: Readonly<Record<string, string>>,
  checkCode: boolean,
): Lineage {
  const [program, ...args] = typeof command === 'string' ? words(command) : command
  if (program === undefined || program === '') throw invalid('pipe() needs a command')
  const odd = Object.entries(env).find(
    ([, value]) => !['string', 'number', 'undefined'].includes(typeof value),
  )
  if (odd !== undefined)
    throw invalid(
      `pipe(): the variable ${odd[0]} is no text: pass variables such as { LANG: 'C' }, and then checkCode`,
    )
  const options = { command: program, args, env: { ...env }, checkCode }
  return steps(parent.lineage, 'pipe', [{ op: 'stream', fn: builtin('pipe', [], [options]) }])
}

/** Splits words like a shell: with quotes and backslashes, but without variables, globs or pipes. */
function words(command: string): string[] {
  const found: string[] = []
  let word: string | undefined
  const part = /\s+|'([^']*)'|"((?:[^"\\]|\\[^])*)"|\\([^])|([^\s'"\\]+)/gy
  while (part.lastIndex < command.length) {
    const at = part.lastIndex
    const match = part.exec(command)
    if (match === null) throw invalid(`pipe(): a quote is not closed in ${command.slice(at)}`)
    const [, single, double, escaped, plain] = match
    const text = single ?? double?.replaceAll(/\\(["\\])/g, '$1') ?? escaped ?? plain
    if (text === undefined) {
      if (word !== undefined) found.push(word)
      word = undefined
    } else word = (word ?? '') + text
  }
  return word === undefined ? found : [...found, word]
}

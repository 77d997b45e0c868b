import { ASYNC_CALLS } from '../../config.ts'
import { checkFunction, checkWholeNumber, invalid } from '../arguments.ts'
import { steps } from '../builders.ts'
import { builtin, type Lineage, type UserFunction } from '../lineage.ts'
import { operatorFn, type Operand } from '../operand.ts'

/** Operators that call asynchronous functions and external commands. */

interface RetryOptions {
  /**
   * How often a call that throws or rejects is repeated before the task fails with the last error. The first wait is
   * 100 to 200 ms, and the range doubles with each retry, up to 5 to 10 s. A call that hangs needs a timeout of its
   * own.
   * @default 0
   */
  retries?: number
}

/** Options of `mapAsync`, `flatMapAsync` and `forEachAsync`. */
export interface AsyncOptions extends RetryOptions {
  /** The most calls at once in each partition, including those that wait for a retry. @default 16 */
  concurrency?: number
}

/** Options of `mapBatches`. `retries` applies to `setup` too. */
export interface BatchOptions<Resource = unknown> extends RetryOptions {
  /** The number of rows in each call. The last batch of a partition may have fewer, but none is empty. @default 64 */
  batchSize?: number
  /**
   * Loads what all calls need, such as a model or a connection pool, and may be async. It runs when a worker gets its
   * first batch. The worker reuses the result for later tasks and actions of this program, as long as the function and
   * its captured values are the same. A worker keeps the four most recently used results, and calls
   * `Symbol.asyncDispose` or `Symbol.dispose` of one that it evicts. A failure is not cached.
   */
  setup?: () => Resource
}

/** Rows: enough to amortize a call of a model or a service, and within the limits of most. */
const BATCH_SIZE = 64

/** @param operator The name of a builtin, too. */
export function callAsync(
  parent: Operand,
  operator: 'mapAsync' | 'flatMapAsync' | 'forEachAsync',
  fn: UserFunction,
  { concurrency = ASYNC_CALLS.concurrency, retries = 0 }: AsyncOptions,
): Lineage {
  const each = operatorFn(parent, fn, operator)
  checkWholeNumber(operator, 'the concurrency', concurrency, 1)
  checkWholeNumber(operator, 'retries', retries, 0)
  return steps(parent.lineage, operator, [
    { op: 'stream', fn: builtin(operator, [each], [concurrency, retries]) },
  ])
}

export function mapBatches(
  parent: Operand,
  fn: UserFunction,
  { batchSize = BATCH_SIZE, setup, retries = 0 }: BatchOptions,
): Lineage {
  const operator = 'mapBatches'
  const fns = [operatorFn(parent, fn, operator)]
  if (setup !== undefined) {
    checkFunction(setup, operator, ' as its setup')
    fns.push(operatorFn(parent, setup, operator))
  }
  checkWholeNumber(operator, 'batchSize', batchSize, 1)
  checkWholeNumber(operator, 'retries', retries, 0)
  return steps(parent.lineage, operator, [
    { op: 'stream', fn: builtin(operator, fns, [{ batchSize, retries }]) },
  ])
}

export function pipe(
  parent: Operand,
  command: string | readonly string[],
  env: Readonly<Record<string, string>>,
  checkCode: boolean,
): Lineage {
  const [program, ...args] = typeof command === 'string' ? words(command) : command
  if (program === undefined || program === '') throw invalid('pipe() needs a command')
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

import { isAbsolute } from 'node:path'
import { DENO_ADVICE } from '../../base/process/runtime.ts'
import { undeclaredAdvice, undeclaredPackage } from '../../closure/index.ts'

/** Deep enough for the nested pairs of joins. */
const DEPTH_MAX = 3
/** The number of array elements that are inspected. */
const PARTS_MAX = 10

/** Advice to append to the message of a user's error, or ''. @param element The failing element, if known. */
export function errorHint(thrown: unknown, element: unknown): string {
  // No function of the user runs there.
  if (DENO_ADVICE !== undefined) return ` (${DENO_ADVICE})`
  const undeclared = undeclaredPackage(thrown)
  if (undeclared !== undefined) return ` (${undeclaredAdvice(undeclared)})`
  return bigintAdvice(thrown, element) + lostClassAdvice(thrown, element) + missingFileAdvice(thrown)
}

/** A relative path leads to the files that were sent, not to the program's folder. */
function missingFileAdvice(thrown: unknown): string {
  const { code, path, syscall }: NodeJS.ErrnoException = thrown instanceof Error ? thrown : new Error()
  const isRelative = typeof path === 'string' && !isAbsolute(path)
  return code === 'ENOENT' && isRelative && /^(open|l?stat|scandir|access)$/.test(String(syscall))
    ? ' (to send a file of the program to tasks, name it in runtimeEnv.files)'
    : ''
}

/** Advice for a missing method: the object may have lost its class in serialization. */
function lostClassAdvice(thrown: unknown, element: unknown): string {
  const isMissing = thrown instanceof TypeError && thrown.message.endsWith(' is not a function')
  return isMissing && hasPlainObject(element, DEPTH_MAX)
    ? ' (instances of a class arrive without their methods, unless mesh.registerClass() has declared it)'
    : ''
}

function hasPlainObject(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return false
  if (Array.isArray(value))
    return depth > 0 && value.slice(0, PARTS_MAX).some(part => hasPlainObject(part, depth - 1))
  return Object.getPrototypeOf(value) === Object.prototype
}

/** "Cannot mix BigInt and other types" does not say which value is the bigint. Parquet's 64-bit integers are. */
function bigintAdvice(thrown: unknown, element: unknown): string {
  if (!(thrown instanceof TypeError) || !thrown.message.startsWith('Cannot mix BigInt')) return ''
  const columns = columnsOf(element)
  const what =
    columns.length === 0
      ? ''
      : `: ${columns.join(', ')} ${columns.length === 1 ? 'is a bigint' : 'are bigints'}`
  return `${what}; Number(…) makes a number of a bigint, and parquet(path, { integers: 'number' }) reads numbers`
}

function columnsOf(element: unknown): string[] {
  if (typeof element === 'bigint') return ['the element']
  if (typeof element !== 'object' || element === null) return []
  return Object.entries(element).flatMap(([name, value]) => {
    if (typeof value === 'bigint') return [Array.isArray(element) ? `[${name}]` : `column "${name}"`]
    // Pairs with rows as values.
    return Array.isArray(element) ? columnsOf(value) : []
  })
}

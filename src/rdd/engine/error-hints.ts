import { undeclaredAdvice, undeclaredPackage } from '../../closure/index.ts'

/** Pairs in pairs, as joins make them. */
const DEPTH_MAX = 3
/** Parts of an array that are looked at. */
const PARTS_MAX = 10

/** Advice to append to the message of a user's error, or ''. @param element With which the function failed, if that is known. */
export function errorHint(thrown: unknown, element: unknown): string {
  const undeclared = undeclaredPackage(thrown)
  if (undeclared !== undefined) return ` (${undeclaredAdvice(undeclared)})`
  return bigintAdvice(thrown, element) + lostClassAdvice(thrown, element)
}

/** What to do about a method that an object of the element lacks: it may have been an instance of a class. */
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

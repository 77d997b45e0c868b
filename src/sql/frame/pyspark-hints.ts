import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { COLUMN_REMEDIES } from './remedies/columns.ts'
import { FRAME_REMEDIES, GROUP_REMEDIES } from './remedies/frames.ts'
import type { Remedies } from './remedies/remedies.ts'

const REMEDIES = {
  frame: byName(FRAME_REMEDIES),
  groups: byName(GROUP_REMEDIES),
  column: byName(COLUMN_REMEDIES),
}

/** The names that PySpark programs do not call, as in `df.write.csv(…)`. */
const ATTRIBUTES = new Set(
  'na stat plot write writeStream schema dtypes storageLevel isStreaming sparkSession executionInfo'.split(
    ' ',
  ),
)

function byName(remedies: Remedies): Map<string, string> {
  return new Map(
    Object.entries(remedies).flatMap(([names, remedy]) =>
      names.split(' ').map(name => [keyOf(name), remedy]),
    ),
  )
}

/** A user may have put a name into camel case, as `dayOfMonth` for `dayofmonth` or `dateAdd` for `date_add`. */
function keyOf(name: string): string {
  return name.replaceAll(/(?<=[a-z\d])_/g, '').toLowerCase()
}

/**
 * Makes PySpark's names fail with a remedy. A proxy at the end of the prototype chain answers them, so `in`, completion
 * and inspection do not see them.
 * @param target An object whose prototype is `Object.prototype`.
 */
export function withHints<T extends object>(kind: keyof typeof REMEDIES, target: T): T {
  const get = (base: object, name: string | symbol, receiver: unknown): unknown => {
    const remedy = typeof name === 'string' ? REMEDIES[kind].get(keyOf(name)) : undefined
    return remedy === undefined ? Reflect.get(base, name, receiver) : standIn(String(name), remedy, receiver)
  }
  Object.setPrototypeOf(target, new Proxy({}, { get }))
  return target
}

/** Fails when it is used, not when it is read: Node's streams, for example, look for `write` on any source. */
function standIn(name: string, remedy: string, owner: unknown): object {
  const hint = `\`${name}\` is PySpark's name. In Shoal, write ${remedy}`
  const refuse = (): never => {
    throw sqlInvalid(hint)
  }
  // JSON.stringify calls it too, but with a key.
  if (name === 'toJSON') return (key?: string) => (key === undefined ? refuse() : owner)
  if (!ATTRIBUTES.has(name)) return refuse
  // Printing an attribute shows the hint. Inspection reads only symbols and the keys that it has.
  const get = (shown: object, key: string | symbol): unknown =>
    typeof key === 'symbol' || key in shown ? Reflect.get(shown, key) : refuse()
  return new Proxy({ hint }, { get })
}

import { orUndefined } from '../../base/fallbacks.ts'
import type { Mention } from '../syntax/mentions.ts'
import { isObject } from '../value-shape.ts'

/**
 * A worker creates its own instance of a constant that cannot be copied, so it misses the program's later changes.
 * `unsentChanges` warns about every use of such a constant, except for the read-only uses that this file recognizes.
 */

/** By convention, these only read, log or close. `query` is not among them, because a database may be in memory. */
const HARMLESS_METHODS =
  /^(get|has|peek|keys|values|entries|test|format|toString|toJSON|trace|debug|info|warn|error|fatal|log|child|flush|close|end|quit|disconnect)$/

/** @param members The properties that the mention reads, starting at the constant. */
export function isHarmless(constant: unknown, members: readonly string[], mention: Mention): boolean {
  if (mention.isAssigned || mention.isChanged) return false
  let value = constant
  for (const member of members) {
    if (isSchema(value)) return true
    // A listener may set up each connection.
    if (isPool(value)) return !/^(on|once|addListener)$/.test(member)
    value = memberOf(value, member)
  }
  if (isSchema(value) || isPool(value)) return true
  if (mention.isCalled) return HARMLESS_METHODS.test(members.at(-1) ?? '') || isTransparent(value)
  return members.length > 0 && value !== undefined && !isObject(value)
}

/** Schemas are immutable. Those of zod, Valibot, ArkType, Yup and Joi follow Standard Schema; Ajv compiles functions. */
function isSchema(value: unknown): boolean {
  return isObject(value) && ('~standard' in value || 'schemaEnv' in value)
}

/** Memoized functions and concurrency limiters have state, but it does not affect their results. */
function isTransparent(value: unknown): boolean {
  return typeof value === 'function' && ('cache' in value || 'activeCount' in value)
}

/** The state behind a pool of connections is on a server, which the program and workers share. */
function isPool(value: unknown): boolean {
  const name = memberOf(memberOf(value, 'constructor'), 'name')
  return typeof name === 'string' && name.endsWith('Pool') && typeof memberOf(value, 'query') === 'function'
}

function memberOf(holder: unknown, key: string): unknown {
  return orUndefined(() => (isObject(holder) ? Reflect.get(holder, key) : undefined))
}

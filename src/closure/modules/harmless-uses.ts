import { orUndefined } from '../../base/fallbacks.ts'
import type { Mention } from '../syntax/mentions.ts'
import { isObject } from '../value-shape.ts'

/**
 * A module's constant such as `const log = pino()` cannot be copied to workers. Each creates its own instance, which misses
 * the program's later changes: `log.level = 'debug'`. So the program's uses of such a constant get a warning, except for
 * those that this file takes to be harmless: `log.info('done')`.
 */

/** By convention, these only read, log or close. `query` is not among them, because a database may be in memory. */
const HARMLESS_METHODS =
  /^(get|has|peek|keys|values|entries|test|format|toString|toJSON|trace|debug|info|warn|error|fatal|log|child|flush|close|end|quit|disconnect)$/

/**
 * @param members The properties that lead from the constant to what is used: `['info']` in `log.info('done')`.
 * @param mention The reference in the program's source.
 */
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
  if (mention.isCalled) return HARMLESS_METHODS.test(members.at(-1) ?? '') || isMemoizedOrLimiter(value)
  // A primitive property is only read, whereas an object may be changed by whoever gets it.
  return members.length > 0 && value !== undefined && !isObject(value)
}

/** Schemas are immutable. Those of zod, Valibot, ArkType, Yup and Joi follow Standard Schema; Ajv's validators have `schemaEnv`. */
function isSchema(value: unknown): boolean {
  return isObject(value) && ('~standard' in value || 'schemaEnv' in value)
}

/** The functions of lodash's `memoize` (with `cache`) and of p-limit (with `activeCount`) have state that affects no result. */
function isMemoizedOrLimiter(value: unknown): boolean {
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

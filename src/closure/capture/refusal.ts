import path from 'node:path'
import { ShoalError } from '../../base/index.ts'
import type { SourceLocation } from '../closure-graph.ts'
import type { Obstacle } from '../syntax/free-variables.ts'

/** The call site, which every error of a capture reports. */
export interface CaptureSite {
  /** The operator that was called ("filter"); undefined for a capture outside an RDD. */
  operator: string | undefined
  /** Where the user's function is defined. */
  location: SourceLocation | undefined
  /** The root is not a function, but a value such as that of a broadcast. */
  isValue?: boolean
}

/**
 * Creates an error such as: job.ts:12: filter(): cannot serialize captured variable "client.socket": it is a Socket…
 * @param variable path from the function to the unserializable value; '' for the function itself.
 */
export function refusal(
  site: CaptureSite,
  variable: string,
  reason: string,
  cause?: unknown,
): ShoalError<'CLOSURE_REFUSED'> {
  const at = site.location
  const where = at === undefined ? '' : `${path.basename(at.file)}:${at.line}: `
  const operator = site.operator === undefined ? '' : `${site.operator}(): `
  return new ShoalError(
    'CLOSURE_REFUSED',
    { variable, reason, ...(at === undefined ? {} : { file: at.file, line: at.line }) },
    `${where}${operator}cannot serialize ${subject(site, variable)}: ${reason}`,
    cause === undefined ? undefined : { cause },
  )
}

function subject({ isValue }: CaptureSite, variable: string): string {
  if (isValue === true) return variable === '' ? 'the value' : `"${variable}" of the value`
  return variable === '' ? 'the function' : `captured variable "${variable}"`
}

export function withAdvice(
  error: ShoalError<'CLOSURE_REFUSED'>,
  advice: string,
): ShoalError<'CLOSURE_REFUSED'> {
  const details = { ...error.details, reason: `${error.details.reason}. ${advice}` }
  return new ShoalError(
    'CLOSURE_REFUSED',
    details,
    `${error.message}. ${advice}`,
    'cause' in error ? { cause: error.cause } : undefined,
  )
}

export const obstacleReasons: Record<Obstacle, string> = {
  this: 'it uses `this` of the function around it, which cannot be read; copy what it needs into a const first',
  super:
    'it is a method that uses `super`, which means nothing outside its class; capture the object or class instead',
  eval: 'it calls eval(), whose variables cannot be known beforehand; write the code out',
  'import.meta':
    'it uses import.meta, which names a module of this peer; copy what it needs into a const first',
  'new.target': 'it uses new.target of the function around it; copy it into a const first',
  arguments:
    'it uses `arguments` of the function around it; copy it into a const first, as in [...arguments]',
  private:
    'it uses a #private member outside its class; capture the class, or read the member into a const first',
}

import type { ShoalError } from '../../../base/errors.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { FrameStep } from './step.ts'

/** Steps are checked by the first action, so an error must say which call was wrong. */
export function stepError({ method, site }: Pick<FrameStep, 'method' | 'site'>, text: string): ShoalError {
  return sqlInvalid(`${method}()${site === undefined ? '' : ` at ${site}`}: ${text}`)
}

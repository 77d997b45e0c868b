import type { ShoalError } from '../../../base/errors.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { ExpressionNode, SortKey } from './expression-tree.ts'

/** Where the rows of a DataFrame come from. Only the code that runs a DataFrame knows what it stands for. */
export interface FrameSource {
  /** What the query and its plan call it. */
  name: string
}

export type NamedNodes = readonly (readonly [name: string, node: ExpressionNode])[]

/** Which rows a join returns. `semi` and `anti` return the left rows with and without a match. */
export type JoinType = 'inner' | 'left' | 'right' | 'full' | 'semi' | 'anti'

export type Operation =
  | { op: 'source'; source: FrameSource }
  | { op: 'select' | 'withColumns'; columns: NamedNodes }
  | { op: 'drop' | 'dropDuplicates'; names: readonly string[] }
  | { op: 'rename'; names: ReadonlyMap<string, string> }
  | { op: 'where'; condition: ExpressionNode }
  /** Without keys or a condition, it is a cross join. */
  | { op: 'join'; type: JoinType; keys: readonly string[]; condition?: ExpressionNode }
  | { op: 'agg'; keys: readonly string[]; columns: NamedNodes }
  | { op: 'orderBy'; keys: readonly SortKey[] }
  | { op: 'limit'; count: number }
  | { op: 'unionByName'; allowsMissing: boolean }
  | { op: 'explode'; name: string; isOuter: boolean }

/** One call of a DataFrame's method. A DataFrame is its last step. */
export type FrameStep = Operation & {
  /** The method, and where the user called it, "job.ts:12", for messages. */
  method: string
  site: string | undefined
  inputs: readonly FrameStep[]
  /** Set by `cache()`. Queries then read this instead of computing the step. */
  cached?: FrameSource | undefined
}

/** Steps are checked by the first action, so an error must say which call was wrong. */
export function stepError({ method, site }: Pick<FrameStep, 'method' | 'site'>, text: string): ShoalError {
  return sqlInvalid(`${method}()${site === undefined ? '' : ` at ${site}`}: ${text}`)
}

import { LRUCache } from 'lru-cache'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import type { Binder } from '../parser/binding/binder.ts'
import type { Query } from '../parser/tree.ts'
import type { TableSchemas } from './typed-lineage.ts'

/** Warnings of the implicit casts of SQL that keep DuckDB's result, although they lose something. */

export interface CheckedQuery {
  tree: Query
  tables: TableSchemas
  binder: Binder
  spec: {
    isZoned: boolean
    parameters: ReadonlyMap<string, unknown>
    environment: { onWarning: (text: string) => void }
  }
  lineage(): QueryLineage
}

const REMEMBERED_MAX = 100
/** The latest warnings of each receiver. A statement binds its conditions several times. */
const given = new WeakMap<object, LRUCache<string, true>>()

export function warnOfLoss({ spec }: CheckedQuery, text: string): void {
  const { onWarning } = spec.environment
  const latest = given.get(onWarning) ?? new LRUCache<string, true>({ max: REMEMBERED_MAX })
  if (!latest.has(text)) onWarning(text)
  given.set(onWarning, latest.set(text, true))
}

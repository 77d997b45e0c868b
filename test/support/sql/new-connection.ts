import { environmentOf } from '../../../src/rdd/dataset/context.ts'
import { createLocal } from '../../../src/sql/index.ts'
import type { ConnectionState } from '../../../src/sql/sources/connection-state.ts'

/** The state of a new context, for a test that brings its own file resolver. */
export function newConnection(): ConnectionState {
  return environmentOf(createLocal()).connection
}

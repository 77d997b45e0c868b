import type { DuckDBConnection, DuckDBType } from '@duckdb/node-api'
import type { DataChunk, ScalarFunctionMainFunction, Vector } from '@duckdb/node-bindings'
import { guardCallback } from '../../base/process/termination-guard.ts'
import { loadBindings } from './library.ts'
import { TRY_PREFIX } from './sql-text.ts'

/** @internal */
export interface VectorFunction {
  type: DuckDBType
  /** Fills the output vector. Both handles are valid only during the call. */
  call(input: DataChunk, output: Vector): void
}

/** DuckDB cannot drop a function, so an instance's callbacks forward to the functions of its current user. @internal */
export class FunctionSlots {
  current: ReadonlyMap<string, VectorFunction> | undefined
  /** What a function has thrown. Nothing in SQL can catch that, because TRY refuses volatile functions. */
  failure: { thrown: unknown } | undefined
  readonly #api = loadBindings()

  constructor({ connection }: DuckDBConnection, functions: ReadonlyMap<string, VectorFunction>) {
    const api = this.#api
    for (const [name, { type }] of functions) {
      const scalar = api.create_scalar_function()
      api.scalar_function_set_name(scalar, name)
      api.scalar_function_set_varargs(scalar, api.create_logical_type(api.Type.ANY))
      api.scalar_function_set_return_type(scalar, type.toLogicalType().logical_type)
      api.scalar_function_set_special_handling(scalar)
      // Otherwise DuckDB calls it on a column's whole dictionary, even on values that a WHERE or CASE has excluded.
      if (!name.startsWith(TRY_PREFIX)) api.scalar_function_set_volatile(scalar)
      api.scalar_function_set_function(scalar, this.#callback(name))
      api.register_scalar_function(connection, scalar)
      api.destroy_scalar_function_sync(scalar)
    }
  }

  /** Throws the failure once, so that a later statement's error is not mistaken for it. */
  rethrow(): void {
    const { failure } = this
    this.failure = undefined
    if (failure !== undefined) throw failure.thrown
  }

  #callback(name: string): ScalarFunctionMainFunction {
    return (info, input, output) => {
      try {
        guardCallback(() => this.current!.get(name)!.call(input, output))
      } catch (thrown) {
        if (!name.startsWith(TRY_PREFIX)) this.failure ??= { thrown }
        this.#api.scalar_function_set_error(info, 'a JavaScript function failed')
      }
    }
  }
}

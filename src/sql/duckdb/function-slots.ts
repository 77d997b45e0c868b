import type { DuckDBConnection, DuckDBType } from '@duckdb/node-api'
import type * as Bindings from '@duckdb/node-bindings'
import { invariant } from '../../base/errors.ts'
import { loadBindings } from './library.ts'

/** The result types of functions, by name. */
export type Signatures = ReadonlyMap<string, { returns: string }>

/** @internal */
export interface VectorFunction {
  returns: string
  type: DuckDBType
  /** Fills the output vector. Both handles are valid only during the call. */
  call(input: Bindings.DataChunk, output: Bindings.Vector): void
}

export function signatureOf(functions: Signatures): string {
  return Array.from(functions, ([name, { returns }]) => JSON.stringify([name, returns])).join()
}

/**
 * The functions of a DuckDB instance. DuckDB cannot drop a function, so it gets callbacks that forward to those of the
 * instance's current user.
 * @internal
 */
export class FunctionSlots {
  readonly signature: string
  #functions: ReadonlyMap<string, VectorFunction> | undefined
  #failure: { thrown: unknown } | undefined

  constructor({ connection }: DuckDBConnection, functions: ReadonlyMap<string, VectorFunction>) {
    this.signature = signatureOf(functions)
    const api = loadBindings()
    for (const [name, { type }] of functions) {
      const scalar = api.create_scalar_function()
      api.scalar_function_set_name(scalar, name)
      api.scalar_function_set_varargs(scalar, api.create_logical_type(api.Type.ANY))
      api.scalar_function_set_return_type(scalar, type.toLogicalType().logical_type)
      api.scalar_function_set_special_handling(scalar)
      // Otherwise DuckDB calls it on a column's whole dictionary, even on values that a WHERE or CASE has excluded.
      api.scalar_function_set_volatile(scalar)
      api.scalar_function_set_function(scalar, this.#callback(api, name))
      api.register_scalar_function(connection, scalar)
      api.destroy_scalar_function_sync(scalar)
    }
  }

  fill(functions: ReadonlyMap<string, VectorFunction>): void {
    invariant(signatureOf(functions) === this.signature, 'an instance keeps the signatures of its functions')
    this.#functions = functions
  }

  clear(): void {
    this.#functions = this.#failure = undefined
  }

  /** Throws what a function has thrown, if any. Nothing in SQL can catch that: TRY refuses volatile functions. */
  rethrow(): void {
    if (this.#failure !== undefined) throw this.#failure.thrown
  }

  /** A method of its own, so that the callback does not retain the constructor's arguments. */
  #callback(api: typeof Bindings, name: string): Bindings.ScalarFunctionMainFunction {
    return (info, input, output) => {
      try {
        this.#functions!.get(name)!.call(input, output)
      } catch (thrown) {
        this.#failure ??= { thrown }
        api.scalar_function_set_error(info, 'a JavaScript function failed')
      }
    }
  }
}

import type { DuckDBConnection, DuckDBType } from '@duckdb/node-api'
import type { DataChunk, ScalarFunctionMainFunction, Vector } from '@duckdb/node-bindings'
import { hasCode } from '../../base/errors.ts'
import { guardCallback } from '../../base/process/termination-guard.ts'
import { loadBindings, type Library } from './library.ts'
import type { DuckError } from './sql-errors.ts'
import { TRY_PREFIX } from './sql-text.ts'

const FAILED = 'a JavaScript function failed'

/** @internal */
export interface VectorFunction {
  type: DuckDBType
  /** Fills the output vector. Both handles are valid only during the call. */
  call(input: DataChunk, output: Vector): void
}

/** DuckDB cannot drop a function, so an instance's callbacks forward to the functions of its current user. @internal */
export class FunctionSlots {
  current: ReadonlyMap<string, VectorFunction> | undefined
  /** What a function has thrown. It fails the statement, even inside TRY. */
  failure: { thrown: unknown } | undefined
  /** What a twin has thrown last. TRY catches that, but a window does not. */
  #twinFailure: { thrown: unknown } | undefined
  readonly #api = loadBindings()

  constructor(duckdb: Library, connection: DuckDBConnection, functions: ReadonlyMap<string, VectorFunction>) {
    for (const [name, { type }] of functions) {
      const scalar = new duckdb.DuckDBScalarFunction()
      scalar.setName(name)
      scalar.setVarArgs(duckdb.ANY)
      scalar.setReturnType(type)
      scalar.setSpecialHandling()
      // Otherwise DuckDB calls it on a column's whole dictionary, even on values that a WHERE or CASE has excluded.
      if (!name.startsWith(TRY_PREFIX)) scalar.setVolatile()
      this.#api.scalar_function_set_function(scalar.scalar_function, this.#callback(name))
      connection.registerScalarFunction(scalar)
      scalar.destroySync()
    }
  }

  /** Throws the failure once, so that a later statement's error is not mistaken for it. */
  rethrow({ reason }: DuckError): void {
    const failure = this.failure ?? (reason.includes(FAILED) ? this.#twinFailure : undefined)
    this.failure = this.#twinFailure = undefined
    if (failure !== undefined) throw failure.thrown
  }

  #callback(name: string): ScalarFunctionMainFunction {
    return (info, input, output) => {
      try {
        guardCallback(() => this.current!.get(name)!.call(input, output))
      } catch (thrown) {
        // TRY would turn a mistake of the program into a NULL for every row.
        if (name.startsWith(TRY_PREFIX) && !hasCode(thrown, 'PLAN_INVALID')) this.#twinFailure = { thrown }
        else this.failure ??= { thrown }
        this.#api.scalar_function_set_error(info, FAILED)
      }
    }
  }
}

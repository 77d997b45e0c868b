import { orUndefined } from '../../base/fallbacks.ts'
import { seemsVolatile, usesUnseenCode } from '../../closure/index.ts'
import type { FreezeEnvironment } from '../../rdd/lineage/freeze.ts'
import type { FrozenClosure } from '../../rdd/lineage/frozen-node.ts'
import { user } from '../../rdd/lineage/lineage.ts'
import { operatorFn } from '../../rdd/lineage/operand.ts'
import { PlanFunctions } from '../../rdd/lineage/plan-functions.ts'
import type { FragmentFunction } from '../../rdd/plan/fragment.ts'
import { Accumulator } from '../../rdd/shared/accumulator.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { calledIn } from '../parser/text/tokens.ts'
import type { UdfDefinition } from './definition.ts'

/** By folded name. */
type Definitions = ReadonlyMap<string, UdfDefinition>

/** The functions that a query or script calls. */
export function calledBy(text: unknown, available: Definitions): Definitions {
  const names = new Set(available.size > 0 && typeof text === 'string' ? calledIn(text) : [])
  return new Map(available.entries().filter(([name]) => names.has(name)))
}

/** Whether a query would find a function volatile. A refused capture is left to the query, which may not need it. */
export function isVolatileUdf(udf: UdfDefinition, environment: FreezeEnvironment): boolean {
  if (udf.isVolatile !== undefined) return udf.isVolatile
  const closure = orUndefined(() => captureAll([udf], environment).closureOf(udf.fn))
  return closure !== undefined && seemsVolatile(closure.bytes)
}

/** The functions of a query. They are captured once, so that all its steps compute the same join and group keys. */
export class QueryFunctions {
  readonly captured: readonly (FragmentFunction & { fn: FrozenClosure })[]
  readonly #called: Definitions
  readonly #environment: FreezeEnvironment

  /** @throws CLOSURE_REFUSED, SQL_INVALID */
  constructor(called: Definitions, environment: FreezeEnvironment) {
    this.#called = called
    this.#environment = environment
    // The trial capture reports the warnings, as that of an operator does.
    for (const { fn } of called.values()) operatorFn({ environment }, fn, 'udf')
    const plan = captureAll(called.values(), environment)
    this.captured = Array.from(
      called,
      ([name, { fn, site, returns, callsOnNull, isVolatile: declared, integers }]) => {
        const closure = plan.closureOf(fn)
        if (closure.handles.some(handle => handle instanceof Accumulator))
          throw sqlInvalid(
            `the udf${site ? ` at ${site}` : ''} uses an accumulator, but DuckDB may call it more or less often than ` +
              'once a row: return the amount and sum it in the query, or count in map()',
          )
        const isVolatile = declared ?? seemsVolatile(closure.bytes)
        return {
          name,
          returns,
          callsOnNull,
          isVolatile,
          ...(declared === undefined && usesUnseenCode(closure.bytes) && { callsEachRow: true }),
          ...(site !== undefined && { site }),
          ...(integers && { integers }),
          fn: closure,
        }
      },
    )
  }

  /** Whether they would capture other values now. */
  haveChanged(): boolean {
    const plan = captureAll(this.#called.values(), this.#environment)
    return this.captured.some(({ name, fn }) => plan.closureOf(this.#called.get(name)!.fn).hash !== fn.hash)
  }
}

function captureAll(udfs: Iterable<UdfDefinition>, environment: FreezeEnvironment): PlanFunctions {
  const plan = new PlanFunctions(environment)
  plan.captureAll(Array.from(udfs, ({ fn }) => [user(fn), 'udf']))
  return plan
}

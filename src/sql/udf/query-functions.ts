import type { FreezeEnvironment } from '../../rdd/lineage/freeze.ts'
import type { FrozenClosure } from '../../rdd/lineage/frozen-node.ts'
import { user } from '../../rdd/lineage/lineage.ts'
import { operatorFn } from '../../rdd/lineage/operand.ts'
import { PlanFunctions } from '../../rdd/lineage/plan-functions.ts'
import type { FragmentFunction } from '../../rdd/plan/fragment.ts'
import { Accumulator } from '../../rdd/shared/accumulator.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { calledIn } from '../parser/tokens.ts'
import type { UdfDefinition } from './definition.ts'

/** Finds clocks and random numbers in a serialized closure, which has its source and the paths of captured globals. */
const VOLATILE =
  /\b(?:Math\W\W?random|(?:Date|performance)\W\W?now|hrtime|random(?:UUID|Bytes|Int)|getRandomValues)\b|\bnew Date\b(?!\(\s*[^\s)])/

/** By folded name. */
type Definitions = ReadonlyMap<string, UdfDefinition>

/** The functions that a query or script calls. */
export function calledBy(text: unknown, available: Definitions): Definitions {
  const names = new Set(available.size > 0 && typeof text === 'string' ? calledIn(text) : [])
  return new Map(available.entries().filter(([name]) => names.has(name)))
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
    const plan = this.#capture()
    this.captured = Array.from(called, ([name, { fn, site, returns, callsOnNull }]) => {
      const closure = plan.closureOf(fn)
      if (closure.handles.some(handle => handle instanceof Accumulator))
        throw sqlInvalid(
          `the udf${site ? ` at ${site}` : ''} uses an accumulator, but DuckDB may call it more or less often than ` +
            'once a row: return the amount and sum it in the query, or count in map()',
        )
      const isVolatile = VOLATILE.test(Buffer.from(closure.bytes).toString('latin1'))
      return { name, returns, callsOnNull, isVolatile, ...(site !== undefined && { site }), fn: closure }
    })
  }

  /** Whether they would capture other values now. */
  haveChanged(): boolean {
    const plan = this.#capture()
    return this.captured.some(({ name, fn }) => plan.closureOf(this.#called.get(name)!.fn).hash !== fn.hash)
  }

  #capture(): PlanFunctions {
    const plan = new PlanFunctions(this.#environment)
    plan.captureAll(Array.from(this.#called.values(), ({ fn }) => [user(fn), 'udf']))
    return plan
  }
}

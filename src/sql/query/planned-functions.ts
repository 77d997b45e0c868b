import type { FragmentFunction } from '../../rdd/plan/fragment.ts'
import { containsType, isInstant } from '../../rows/types/data-type.ts'
import { declaredName, parseDeclaredType } from '../../rows/types/declared-types.ts'
import { Database } from '../duckdb/database.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { TRY_PREFIX } from '../duckdb/sql-text.ts'
import { Binder } from '../parser/binding/binder.ts'
import { Functions } from '../parser/functions.ts'
import { calledName } from '../parser/nodes.ts'
import type { UdfDefinition } from '../udf/definition.ts'
import { zonedType } from '../duckdb/values/instants.ts'

/** Refuses the names of DuckDB's functions, which the planner's SQL relies on, and of its keywords. @throws SQL_INVALID */
export async function checkNames(udfs: readonly FragmentFunction[], signal: AbortSignal): Promise<void> {
  // The names that DataFrames generate are not worth listing DuckDB's functions for.
  const names = udfs.map(({ name }) => name).filter(name => !name.startsWith('__udf'))
  if (names.length === 0) return
  await using database = await Database.open({ signal })
  const binder = new Binder(database)
  const builtins = await Functions.of(binder)
  for (const name of names) {
    const call = await binder.expression(`${name}(x)`).catch(() => undefined)
    signal.throwIfAborted()
    if (builtins.has(name) || calledName(call) !== name)
      throw sqlInvalid(`${name} is a function or keyword of DuckDB: give the udf another name`)
  }
}

/** A function that returns a `Date` returns an instant, whose type outside UTC is TIMESTAMPTZ. */
export function zoned(udf: FragmentFunction): FragmentFunction {
  const type = parseDeclaredType(udf.name, udf.returns)
  return containsType(type, isInstant) ? { ...udf, returns: declaredName(zonedType(type)) } : udf
}

/** Adds a twin of each pure function, for use inside TRY. The planner guards computed keys with TRY. */
export function withTwins(udfs: readonly FragmentFunction[]): FragmentFunction[] {
  const pure = udfs.filter(({ isVolatile }) => !isVolatile)
  return [...udfs, ...pure.map(each => ({ ...each, name: TRY_PREFIX + each.name }))]
}

/**
 * The functions for the planner's DuckDB, which needs only their types. It must not run them: this process lacks the
 * environment of tasks, and its variables may have changed since they were captured.
 */
export function standInsFor(udfs: readonly FragmentFunction[]): Map<string, UdfDefinition> {
  const fn = (): never => {
    throw new DuckError(
      'a udf cannot compute a constant that planning needs, such as a path: pass it as a value',
    )
  }
  return new Map(
    udfs.map(({ name, returns, callsOnNull, site }) => [name, { returns, callsOnNull, site, fn }]),
  )
}

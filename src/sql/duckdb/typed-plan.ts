import type { Fragment, FragmentInput, QueryTraits, ValueCheck } from '../../rdd/plan/fragment.ts'
import type { DataType, TypedColumn } from '../../rows/types/data-type.ts'
import { parseColumns, parseSqlType, sqlName } from '../../rows/types/duckdb-types.ts'
import { guessedTraits } from './guessed-traits.ts'

/** A plan names its types, so that every release can read it. A task parses them when it begins. */

type WithTypes<Part> = Omit<Part, 'columns'> & { columns: TypedColumn[] }

export type TypedFragment = WithTypes<Omit<Fragment, 'inputs'>> & {
  inputs: WithTypes<FragmentInput>[]
  traits: QueryTraits
}

export function parseFragment(fragment: Fragment): TypedFragment {
  const inputs = fragment.inputs.map(input => ({ ...input, columns: parseColumns(input.columns) }))
  const traits = fragment.traits ?? guessedTraits(fragment.sql)
  return { ...fragment, inputs, traits, columns: parseColumns(fragment.columns) }
}

export type TypedCheck = Omit<ValueCheck, 'type'> & { type: DataType }

export function parseCheck(check: ValueCheck): TypedCheck {
  return { ...check, type: parseSqlType(check.type) }
}

export function printCheck(check: TypedCheck): ValueCheck {
  return { ...check, type: sqlName(check.type) }
}

import { isDateOrTimestamp } from '../../rows/types/data-type.ts'
import {
  anyOf,
  candidatesOf,
  derived,
  ELEMENTS,
  fieldStepsOf,
  MAP_KEYS,
  MAP_VALUES,
  nested,
  partOf,
  stepsOf,
  stepToField,
  subscript,
  type ValueLineage,
} from './flows.ts'

/** How the results of DuckDB's functions come from their arguments. A function without a rule computes new values. */

interface Call {
  values: readonly ValueLineage[]
  first: ValueLineage
  second: ValueLineage
  /** The name of each argument, as in `struct_pack(a := 1)`. */
  names: readonly string[]
  /** The second argument, if it is a constant. */
  key: unknown
}

interface FunctionRule {
  /** The arguments that may have any type. Those that are `combined` must have a common one. The function reads the others. */
  accepts: 'none' | 'first' | 'all' | 'combined'
  result(call: Call): ValueLineage
}

const listOf = (value: ValueLineage): ValueLineage => nested(ELEMENTS, value)
const elementsOf = (list: ValueLineage): ValueLineage => partOf(list, ELEMENTS)
const adjusted = (...values: ValueLineage[]): ValueLineage => derived('adjusted', values)
const isList = (value: ValueLineage): boolean => stepsOf(value).includes(ELEMENTS)

const RULES: [names: string, accepts: FunctionRule['accepts'], result: FunctionRule['result']][] = [
  // Choosing a value. With a further argument, some return a list of that many.
  ['first last any_value arbitrary first_value last_value nth_value', 'first', ({ first }) => first],
  ['coalesce lag lead', 'combined', ({ values }) => anyOf(values)],
  ['greatest least', 'none', ({ values }) => anyOf(values)],
  ['nullif mode constant_or_null write_log', 'none', ({ first }) => first],
  ['min max approx_top_k', 'none', ({ first, values }) => (values.length > 1 ? listOf(first) : first)],
  [
    'arg_min arg_max argmin argmax min_by max_by arg_min_null arg_max_null arg_min_nulls_last arg_max_nulls_last',
    'first',
    ({ first, values }) => (values.length > 2 ? listOf(first) : first),
  ],
  ['quantile quantile_disc', 'none', ({ first, second }) => (isList(second) ? listOf(first) : first)],

  // Another value of the same kind, or a list of such values.
  ['avg mean median quantile_cont approx_quantile fill', 'none', ({ first }) => adjusted(first)],
  [
    '+ add date_add range generate_series equi_width_bins',
    'none',
    ({ first, second }) => adjusted(first, second),
  ],
  [
    '- subtract',
    'none',
    ({ first, second }) => (isTime(second) ? derived('computed', [first, second]) : adjusted(first)),
  ],
  ['date_trunc datetrunc time_bucket', 'none', ({ values }) => adjusted(...values.slice(1))],

  // Text.
  ['trim lower upper replace regexp_replace', 'none', ({ first }) => derived('printed', [first])],
  [
    'concat concat_ws ||',
    'none',
    ({ values }) => (values.some(isList) ? anyOf(values) : derived('printed', values)),
  ],

  // Lists. Most have a twin whose name begins with `array_`.
  ['list array_agg', 'first', ({ first }) => listOf(first)],
  ['list_value list_pack', 'combined', ({ values }) => listOf(anyOf(values))],
  ['unnest list_first list_last list_any_value', 'first', ({ first }) => elementsOf(first)],
  ['list_min list_max list_mode flatten', 'none', ({ first }) => elementsOf(first)],
  [
    'list_slice list_sort list_reverse_sort list_reverse list_distinct list_select list_where list_pop_back list_pop_front repeat',
    'none',
    ({ first }) => (isList(first) ? first : derived('unknown', [first])),
  ],
  ['list_concat list_cat list_intersect', 'none', ({ values }) => anyOf(values)],
  [
    'list_append list_push_back list_push_front',
    'none',
    ({ first, second }) => anyOf([first, listOf(second)]),
  ],
  ['list_prepend', 'none', ({ first, second }) => anyOf([listOf(first), second])],
  ['list_zip', 'all', ({ values }) => listOf(structOf(values.map(elementsOf), []))],
  ['list_length list_count list_position', 'none', ({ values }) => derived('computed', values)],

  // Structs and maps.
  [
    'list_extract list_element struct_extract struct_extract_at union_extract map_extract_value',
    'first',
    ({ first, key }) => subscript(first, key),
  ],
  ['struct_pack union_value', 'all', ({ values, names }) => structOf(values, names)],
  ['row', 'all', ({ values }) => structOf(values, [])],
  [
    'struct_insert struct_update',
    'none',
    ({ first, values, names }) => updated(first, structOf(values.slice(1), names.slice(1))),
  ],
  [
    'map',
    'none',
    ({ first, second }) => [
      ...nested(MAP_KEYS, elementsOf(first)),
      ...nested(MAP_VALUES, elementsOf(second)),
    ],
  ],
  ['map_keys', 'first', ({ first }) => listOf(partOf(first, MAP_KEYS))],
  ['map_values map_extract element_at', 'first', ({ first }) => listOf(partOf(first, MAP_VALUES))],
]

const BY_NAME = new Map(
  RULES.flatMap(([names, accepts, result]) =>
    names.split(' ').map((name): [string, FunctionRule] => [name, { accepts, result }]),
  ),
)

/** The remaining functions that take values of any type, and may return them. */
const GENERIC =
  /^(?:list|map|struct)_|^(?:aggregate|histogram(?:_exact)?|switch|unpivot_list|remap_struct|cast_to_type|replace_type|finalize)$/
const UNKNOWN: FunctionRule = { accepts: 'none', result: ({ values }) => derived('unknown', values) }

export function ruleOf(name: string): FunctionRule | undefined {
  const twin = name.replace(/^array_/, 'list_')
  return BY_NAME.get(name) ?? BY_NAME.get(twin) ?? (GENERIC.test(twin) ? UNKNOWN : undefined)
}

/** The difference of two times is no time. */
function isTime(value: ValueLineage): boolean {
  return candidatesOf(value).some(({ type }) => type !== undefined && isDateOrTimestamp(type))
}

function structOf(values: readonly ValueLineage[], names: readonly string[]): ValueLineage {
  return values.flatMap((value, at) => nested(stepToField(names[at] ?? '', at), value))
}

function updated(struct: ValueLineage, changes: ValueLineage): ValueLineage {
  const steps = fieldStepsOf(struct)
  if (steps.length === 0) return derived('unknown', [struct, changes])
  const changed = fieldStepsOf(changes)
  return [...new Set([...steps, ...changed])].flatMap(step =>
    nested(step, partOf(changed.includes(step) ? changes : struct, step)),
  )
}

import { arrayItem } from '../../../values/text-sql.ts'
import { checked, unlessNull } from '../../values/checks.ts'
import { enclosed, joined, transformed } from '../../values/lists.ts'
import { constantOf, fieldsOf, type Value } from '../../values/value.ts'
import { mapItems } from '../../values/variables.ts'
import { exactText } from '../number-casts.ts'
import type { Call } from '../rule.ts'

/** Arrays and records as text, and text as arrays. */

export function arrayText({ call }: Call, array: Value): string {
  const texts = mapItems(array, item => call('output', [item], 'text'))
  return enclosed('{', transformed(texts, arrayItem), ',', '}')
}

export function recordText(call: Call, record: Value): string {
  const texts = fieldsOf(record).map(field => exactText(call, field))
  return unlessNull([record], enclosed('(', transformed(`[${texts.join(', ')}]`, recordField), ',', ')'))
}

function recordField(text: string): string {
  const quoted = String.raw`'"' || regexp_replace(${text}, '["\\]', '\0\0', 'g') || '"'`
  return String.raw`if(regexp_matches(${text}, '^$|[(),"\\\s\v]'), ${quoted}, coalesce(${text}, ''))`
}

export function arrayToString(call: Call, array: Value, separator: Value, forNull?: Value): string {
  const texts = mapItems(array, item => exactText(call, item))
  const filled = forNull ? transformed(texts, text => `coalesce(${text}, ${forNull})`) : texts
  return joined(filled, constantOf(separator, 'a separator'))
}

export function stringToArray(text: Value, separator: Value, forNull?: Value): string {
  const parts = checked(
    `string_split(${text}, coalesce(${separator}, ''))`,
    `WHEN ${text} = '' THEN []`,
    `WHEN ${separator} = '' AND ${text} IS NOT NULL THEN [${text}]`,
  )
  return forNull ? transformed(parts, part => `nullif(${part}, ${forNull})`) : parts
}

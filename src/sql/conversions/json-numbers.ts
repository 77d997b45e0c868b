import { JSON_TEXT, type DataType } from '../../rows/types/data-type.ts'
import { conversionOf } from './conversion.ts'
import { LOSSES } from './losses.ts'

/**
 * DuckDB's JSON functions read each fraction as a DOUBLE. To keep its digits, a number passes through them as a string that
 * begins with a mark, here `#`:
 *
 *   {"a": [0.123456789012345678, "b"]}  →  {"a": ["#0.123456789012345678", "b"]}
 */

/** A noncharacter, which Unicode reserves for a program's internal use. */
const MARK = '\uFDD0'
const STRING = String.raw`"(?:[^"\\]|\\.)*"`
const EXPONENT = String.raw`(?:[eE][+-]?\d+)?`
const NUMBER = String.raw`-?\d[\d.]*${EXPONENT}`
/** It has more than the 15 significant digits that a DOUBLE always keeps. */
const LONG_NUMBER = String.raw`-?[0.]*[1-9](?:\.?\d){14,}\.?[1-9][\d.]*${EXPONENT}`

/** SQL for valid JSON in which every number keeps its spelling. */
export function withNumbersMarked(json: string): string {
  return marked(json, NUMBER)
}

/** Like `withNumbersMarked`, but numbers that a DOUBLE holds take their shortest form. @param to The type that the JSON gets. */
export function withLongNumbersMarked(json: string, to: DataType): string {
  const tests = [LOSSES.jsonDigits.occurs(conversionOf(json, JSON_TEXT, to))]
  // Marking is slow, and most long numbers are for DOUBLE fields. Keys that may be spelled with escapes cannot be searched.
  const keys = exactKeys(to, '')
  if (keys.every(key => /^\w+$/.test(key)))
    tests.push(
      String.raw`regexp_matches(${json}, '"(?:${keys.join('|')})"\s*:\s*(?:[\[{]|-?\d+[.eE])|\\u00[3-7]')`,
    )
  return `(CASE WHEN ${tests.join(' AND ')} THEN ${marked(json, LONG_NUMBER)} ELSE ${json}::JSON END)`
}

/** The innermost keys of the values that need all their digits. */
function exactKeys(type: DataType, key: string): string[] {
  if (type.kind === 'struct') return type.fields.flatMap(field => exactKeys(field.type, field.name))
  if (type.kind === 'list') return exactKeys(type.item, key)
  return LOSSES.jsonDigits.applies(JSON_TEXT, type) ? [key] : []
}

/** Strings are matched to skip the digits in them. Each gets an empty mark behind it, which is removed again. */
function marked(json: string, number: string): string {
  return String.raw`replace(regexp_replace(${json}, '(${STRING})|(${number})', '\1"${MARK}\2"', 'g'), '"${MARK}"', '')::JSON`
}

/** SQL for a part of marked JSON as text, in which a string has no quotes. */
export function unmarkedText(part: string): string {
  return unmarked(`json_extract_string(${part}, '$')`, part)
}

/** SQL for a part of marked JSON as ordinary JSON. */
export function unmarkedJson(part: string): string {
  return `${unmarked(`${part}::VARCHAR`, part)}::JSON`
}

/** A cheaper `unmarkedText`, for a part that cannot be an array or an object. */
export function unmarkedScalar(part: string): string {
  return `replace(json_extract_string(${part}, '$'), '${MARK}', '')`
}

function unmarked(text: string, part: string): string {
  const plain = String.raw`regexp_replace(${text}, '"${MARK}([-+.\deE]+)"|^${MARK}(-?\d)', '\1\2', 'g')`
  return `(CASE WHEN contains(${part}, '${MARK}') THEN ${plain} ELSE ${text} END)`
}

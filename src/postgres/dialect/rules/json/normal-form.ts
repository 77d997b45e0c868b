import { checked, refuseWhen } from '../../values/checks.ts'
import { enclosed, joined, letting, transformed } from '../../values/lists.ts'
import { Value, type Operand } from '../../values/value.ts'
import { pairLambda } from '../../values/variables.ts'
import { DEPTH_MAX, quoted, refuseDepthWhen, STRING, unquoted, WORD } from './syntax.ts'

/** The text of `jsonb` has sorted and unique keys, fixed spaces, few escapes and no exponents. */

const PUNCTUATION = `'[]{},'`
/** Control characters, which valid JSON cannot contain. */
const MASKS = `decode(unhex('0102030405'))`

/** @param json A valid text. Most readers use that, so only the part that they return is normalized. */
export function jsonbOf(json: Operand): Value {
  const normal = letting(json, text => {
    const isNormal = String.raw`regexp_full_match(${text}, '"[^\\]*"|(?:0|-?[1-9])[.\d]*|[a-z]+')`
    const tokens = transformed(String.raw`regexp_extract_all(${text}, '${STRING}|${WORD}|\S')`, normalToken)
    return `if(${isNormal}, ${text}, ${withNormalContainers(joined(tokens, ''), text)})`
  })
  return new Value(normal, 'jsonb', { rawJson: String(json) })
}

function normalToken(token: string): string {
  return checked(
    token,
    `WHEN ${token} = ':' THEN ': '`,
    `WHEN contains(${token}, '\\') THEN ${quoted(unquoted(token))}`,
    String.raw`WHEN regexp_matches(${token}, '^(?:-0|[-.\d]+[eE])') THEN ${plainNumber(token)}`,
  )
}

/** Moves the point by the exponent, and drops the sign of zero. @param number A variable. */
export function plainNumber(number: string): string {
  const digits = `regexp_replace(${number}, '[eE].*|[-.]', '', 'g')`
  const exponent = `coalesce(TRY_CAST(split_part(lower(${number}), 'e', 2) AS INTEGER), 0)`
  const unsigned = letting(
    String.raw`len(regexp_extract(${number}, '\d+')) + ${exponent}`,
    point =>
      `if(${point} > 0, rpad(${digits}, CAST(${point} AS INTEGER), '0') || '.' || substr(${digits}, ${point} + 1), '0.' || repeat('0', -${point}) || ${digits})`,
  )
  return checked(
    String.raw`regexp_extract(${number}, '^(-)[0.]*[1-9]', 1) || regexp_replace(${unsigned}, '^0+(\d)|[.]$', '\1', 'g')`,
    refuseWhen(
      String.raw`regexp_matches(${number}, '[eE][-+]?0*[1-9]\d{3}')`,
      'an exponent above 999 in jsonb',
      'use json',
    ),
  )
}

/** Expressions have no recursion. So each pass rewrites the innermost containers, and masks their punctuation from the next. */
function withNormalContainers(compact: string, original: string): string {
  const pieces = `${STRING}|[[{](?:(?:${STRING}|[^][{}"])*[]}])?|[^[{"]+`
  const isUnfinished = (text: string): string => `${text}[1] IN ('[', '{')`
  const pass = pairLambda(text => {
    const rewritten = transformed(`regexp_extract_all(${text}, '${pieces}')`, piece => {
      const members = `regexp_extract_all(${piece}[2:-2], '(?:${STRING}|[^,"])+')`
      const container = `if(${piece}[1] = '[', ${enclosed('[', members, ', ', ']')}, ${sortedObject(members)})`
      return `if(regexp_matches(${piece}, '^[[{].'), translate(${container}, ${PUNCTUATION}, ${MASKS}), ${piece})`
    })
    return `if(${isUnfinished(text)}, ${joined(rewritten, '')}, ${text})`
  })
  const passes = `regexp_extract_all(${original}, '[[{]')[:${DEPTH_MAX}]`
  return letting(`list_reduce([${compact}] || ${passes}, ${pass})`, masked =>
    checked(`translate(${masked}, ${MASKS}, ${PUNCTUATION})`, refuseDepthWhen(isUnfinished(masked))),
  )
}

/** Shorter keys come first, and the last of equal ones counts. @param members A list of texts such as `"a": 1`. */
export function sortedObject(members: Operand): string {
  const entry = pairLambda((member, at) => {
    const key = unquoted(`regexp_extract(${member}, '^${STRING}')`)
    return `struct_pack(bytes := strlen(${key}), k := ${key}, place := ${at}, member := ${member})`
  })
  const unique = letting(`list_sort(list_transform(${members}, ${entry}))`, sorted => {
    const unlessRepeated = pairLambda(
      (each, at) => `if(${each}['k'] = ${sorted}[${at} + 1]['k'], NULL, ${each}['member'])`,
    )
    return `list_transform(${sorted}, ${unlessRepeated})`
  })
  return enclosed('{', unique, ', ', '}')
}

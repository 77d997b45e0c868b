import { refuse } from '../../refusal.ts'
import { checked, failWhen, refuseWhen } from '../../values/checks.ts'
import { cast, constantOf, type Operand, type Value } from '../../values/value.ts'
import type { Call, Print } from '../rule.ts'

/** The texts of bytes and UUIDs. */

const BLANK = String.raw`[ \t\r\n]`
const HEX = `([[:xdigit:]]{2}|${BLANK})*`
const BASE64 = '([[:alnum:]+/]{4})*([[:alnum:]+/]{2}[[:alnum:]+/=]=)?'
const UUID = '([[:xdigit:]]{4}-?){7}[[:xdigit:]]{4}'

function differs(text: Operand, pattern: string): string {
  return `NOT regexp_full_match(${text}, '${pattern}')`
}

function withoutBlanks(text: Operand): string {
  return `regexp_replace(${text}, '${BLANK}', '', 'g')`
}

export function encoded(_: Call, bytes: Value, encoding: Value): string {
  const name = constantOf(encoding, 'an encoding').toLowerCase()
  if (name === 'hex') return `lower(hex(${bytes}))`
  if (name === 'base64') return String.raw`regexp_replace(base64(${bytes}), '[^=]{76}', '\0' || chr(10), 'g')`
  if (name !== 'escape') refuse(`the encoding ${name}`)
  return checked(
    String.raw`replace(decode(${bytes}), '\', '\\')`,
    refuseWhen(
      differs(`hex(${bytes})`, '(0[^0]|[1-7].)*'),
      'the encoding escape of bytes that are not ASCII text',
      `use 'hex'`,
    ),
  )
}

export function decoded(_: Call, text: Value, encoding: Value): string {
  const name = constantOf(encoding, 'an encoding').toLowerCase()
  if (name === 'hex') return fromHex(text)
  if (name === 'escape') return fromEscaped(text)
  if (name !== 'base64') refuse(`the encoding ${name}`)
  const digits = withoutBlanks(text)
  return checked(
    `from_base64(${digits})`,
    failWhen(differs(digits, BASE64), 'invalidValue', 'invalid base64 data', text),
  )
}

function fromHex(text: Operand): string {
  return checked(
    `unhex(${withoutBlanks(text)})`,
    failWhen(differs(text, HEX), 'invalidValue', 'invalid hexadecimal data', text),
  )
}

function fromEscaped(text: Value): string {
  return checked(
    `encode(${text})`,
    refuseWhen(String.raw`contains(${text}, '\')`, 'a backslash in the escape format of bytea'),
  )
}

export function byteaOfText(text: Value): string {
  return checked(
    fromEscaped(text),
    String.raw`WHEN starts_with(${text}, '\x') THEN ${fromHex(`substring(${text}, 3)`)}`,
  )
}

export function inUtf8(callee: string): Print {
  return ({ apply }, a, encoding) => {
    const name = constantOf(encoding, 'an encoding')
    if (!/^utf-?8$/i.test(name)) refuse(`the encoding ${name}`)
    const result = apply(callee, a)
    return a.type === 'bytea'
      ? checked(
          result,
          failWhen(
            `contains(${result}, chr(0))`,
            'invalidCharacter',
            'invalid byte sequence for encoding "UTF8": 0x00',
          ),
        )
      : result
  }
}

/** DuckDB accepts hyphens anywhere. */
export function uuidOfText(text: Value): string {
  return checked(
    cast(text, 'uuid'),
    failWhen(
      differs(text, `${UUID}|[{]${UUID}[}]`),
      'invalidText',
      'invalid input syntax for type uuid',
      text,
    ),
  )
}

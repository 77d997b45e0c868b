import { checked, failWhen, refuseWhen } from '../../values/checks.ts'
import { enclosed, letting, transformed } from '../../values/lists.ts'
import { cast, type Operand } from '../../values/value.ts'

/**
 * Reads and writes the text of JSON. DuckDB's own extraction would rewrite numbers and spaces, and take the first of equal
 * keys. These helpers may repeat their operands.
 */

export const STRING = String.raw`"(?:[^"\\]|\\.)*"`
/** A number, a boolean or null. */
export const WORD = String.raw`[-+.\w]+`
/** A regular expression can only match brackets to a fixed depth. */
export const DEPTH_MAX = 20

export function refuseDepthWhen(test: string): string {
  return refuseWhen(test, `JSON that is nested more than ${DEPTH_MAX} levels deep`)
}

/** DuckDB also accepts trailing commas, NaN, infinity and the character zero. */
export function validated(text: Operand): string {
  const extensions = String.raw`^(?:${STRING}|[^"])*(?:,\s*[]}]|(?i:nan|inf)|"(?:[^"\\]|\\.)*\\u0000)`
  const isInvalid = `NOT json_valid(${text}) OR regexp_matches(${text}, '${extensions}')`
  return checked(text, failWhen(isInvalid, 'invalidText', 'invalid input syntax for type json', text))
}

/** The first character, which tells the type. */
export function initial(json: Operand): string {
  return String.raw`regexp_extract(${json}, '\S')`
}

export function typeOf(json: Operand): string {
  const names = `['number', 'object', 'array', 'string', 'boolean', 'boolean', 'null']`
  return `list_extract(${names}, strpos('{["tfn', ${initial(json)}) + 1)`
}

/** The texts of an array's elements, or of an object's keys and values in turn. */
export function children(json: Operand): string {
  const nested = `repeat('(?:[^][{}"]|${STRING}|[[{]', ${DEPTH_MAX}) || repeat('[]}])*', ${DEPTH_MAX})`
  const child = `'${STRING}|${WORD}|[[{](?:' || ${nested} || '[]}])?'`
  return transformed(
    String.raw`regexp_extract_all(regexp_replace(${json}, '^\s*[[{]', ''), ${child})`,
    each => checked(each, refuseDepthWhen(`${each} IN ('[', '{')`)),
  )
}

/** DuckDB writes the codes of control characters in upper case. */
export function quoted(text: Operand): string {
  const characters = transformed(`string_split(${text}, '')`, each => {
    const json = cast(`to_json(${each})`, 'text')
    return `(if(${each} < ' ', lower(${json}), ${json}))[2:-2]`
  })
  return String.raw`if(regexp_matches(${text}, '[\v\x0e-\x1f]'), ${enclosed('"', characters, '', '"')}, ${cast(`to_json(${text})`, 'text')})`
}

export function unquoted(string: Operand): string {
  return `json_extract_string(${string}, '$')`
}

/** What `->>` makes of the result of `->`. */
export function asText(json: Operand): string {
  return letting(json, each => `if(starts_with(${each}, '"'), ${unquoted(each)}, nullif(${each}, 'null'))`)
}

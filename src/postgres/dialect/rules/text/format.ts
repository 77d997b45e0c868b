import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { failure } from '../../../errors.ts'
import { refuse } from '../../refusal.ts'
import { constantOf, type Value } from '../../values/value.ts'
import { exactText } from '../number-casts.ts'
import type { Call } from '../rule.ts'

const PIECE = /[^%]+|%%|%(?:(\d+)\$)?(-?)(\d{0,6})(.?)/gsu

/** PostgreSQL's `format`. */
export function formatted(call: Call, format: Value, ...args: Value[]): string {
  const unused = new Set(args.filter(each => !each.isConstant))
  const pieces = [`''`]
  let last = 0
  for (const [piece, position, minus, width, kind] of constantOf(format, 'a format').matchAll(PIECE)) {
    if (kind === undefined) {
      pieces.push(literal(piece === '%%' ? '%' : piece))
      continue
    }
    if (kind !== 's' && kind !== 'L') refuse(`the specifier ${piece} of format()`)
    last = position === undefined ? last + 1 : Number(position)
    const arg = args[last - 1]
    if (arg === undefined) throw failure('invalidValue', 'too few arguments for format()')
    unused.delete(arg)
    const text = exactText(call, arg)
    const shown = kind === 's' ? `coalesce(${text}, '')` : `coalesce(${quoted(text)}, 'NULL')`
    pieces.push(
      width
        ? `${minus ? 'rpad' : 'lpad'}(${shown}, greatest(${width}, CAST(length(${shown}) AS INTEGER)), ' ')`
        : shown,
    )
  }
  if (unused.size > 0) refuse('an unused argument of format()', 'remove it')
  return call.apply('concat', ...pieces)
}

export function quoted(text: Value): string {
  return String.raw`(if(contains(${text}, '\'), 'E''', '''') || replace(replace(${text}, '\', '\\'), '''', '''''') || '''')`
}

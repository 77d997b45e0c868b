import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { refuse } from '../../refusal.ts'
import { checked, refuseWhen } from '../../values/checks.ts'
import { fixed, rounded } from '../../values/numerics.ts'
import { cast, constantOf, Value } from '../../values/value.ts'
import { reusing, withVariables } from '../../values/variables.ts'
import { isOf, type Call } from '../rule.ts'

/** `to_char` of numbers and `to_number`, with the separators of the locale C. */

const TEXT = String.raw`(?:"[^"\\]*"|[^a-zA-Z09.,"\\]|FM|fm)*`
const FORMAT = new RegExp(
  `^(${TEXT})([Ss]?)([09](?:[,Gg]?[09])*)(?:[.Dd]([09]+))?(S|MI|PR|s|mi|pr|)(${TEXT})$`,
)

interface Format {
  prefix: string
  suffix: string
  /** Has 0, 9 and commas. */
  whole: string
  decimals: string
  signs: Signs
  /** FM drops the padding, and the zeros in the last places that have a 9. */
  isTrimmed: boolean
}

/** What surrounds the digits of a negative number, and of any other. */
interface Signs {
  before?: string
  after?: string
}

/** By the pattern, where `#` stands for the digits. */
const SIGNS: Readonly<Record<string, Signs>> = {
  '#': { before: '- ' },
  'S#': { before: '-+' },
  '#S': { after: '-+' },
  '#MI': { after: '- ' },
  '#PR': { before: '< ', after: '> ' },
}

function formatOf(text: string): Format {
  const what = `the number format '${text}'`
  const [, prefix = '', before, whole = '', decimals = '', after, suffix = ''] =
    FORMAT.exec(text) ?? refuse(what)
  const shown = (piece: string): string => literal(piece.replaceAll(/"([^"]*)"|FM/gi, '$1'))
  const isTrimmed = /FM/i.test(text.replaceAll(/"[^"]*"/g, ''))
  return {
    prefix: shown(prefix),
    suffix: shown(suffix),
    whole: whole.replaceAll(/G/gi, ','),
    decimals,
    signs: SIGNS[`${before!}#${after!}`.toUpperCase()] ?? refuse(what),
    isTrimmed,
  }
}

export function numberText(_: Call, a: Value, given: Value): string {
  const format = formatOf(constantOf(given, 'a format'))
  const { prefix, suffix, whole, decimals, signs, isTrimmed } = format
  return withVariables([new Value(roundedText(a, decimals.length), 'text')], text => {
    const sign = (pair = ''): string => {
      const [minus, plus] = Array.from(pair, each => literal(isTrimmed ? each.trim() : each))
      return pair === '' ? `''` : `if(starts_with(${text}, '-'), ${minus!}, ${plus!})`
    }
    const signed = `${sign(signs.before)} || ${digitsOf(text, format)}`
    const width = (signs.before ? 1 : 0) + whole.length + (decimals === '' ? 0 : 1 + decimals.length)
    return [prefix, isTrimmed ? signed : `lpad(${signed}, ${width}, ' ')`, sign(signs.after), suffix].join(
      ' || ',
    )
  })
}

/** PostgreSQL drops the decimals that a float is not sure to have. */
function roundedText(a: Value, places: number): string {
  if (!isOf('float', a)) return cast(rounded(a, 'round', places), 'text')
  const digits = a.type === 'float4' ? 6 : 15
  return reusing([a], x =>
    checked(
      `printf('%.${places}f', ${x})`,
      refuseWhen(`NOT isfinite(${x})`, 'to_char of NaN or infinity'),
      refuseWhen(
        `${places > 0} AND greatest(round(abs(${x})), 1) >= 1e${digits - places}`,
        `to_char of a ${a.type} with more than ${digits} digits`,
        'cast it to numeric',
      ),
    ),
  )
}

function digitsOf(text: Value, { whole, decimals, isTrimmed }: Format): string {
  const places = whole.replaceAll(',', '')
  const integer = `ltrim(split_part(${text}, '.', 1), '-0')`
  const zeros = '0'.repeat(Math.max(places.replace(/^9+/, '').length, decimals === '' ? 1 : 0))
  const filled = `left('${zeros.padStart(places.length)}', ${places.length} - length(${integer})) || ${integer}`
  const groups = Array.from(
    whole.matchAll(/\d+/g),
    (group, at) => `substring(${filled}, ${group.index - at + 1}, ${group[0].length})`,
  )
  const grouped = `ltrim(${groups.join(` || ',' || `)}, ' ,')`
  const overflow = (decimals === '' ? whole : `${whole}.${decimals}`).replaceAll(/\d/g, '#')
  const all = decimals === '' ? grouped : `${grouped} || '.' || split_part(${text}, '.', 2)`
  const optional = isTrimmed ? decimals.length - 1 - decimals.lastIndexOf('0') : 0
  const shown =
    optional === 0 ? all : `regexp_replace(regexp_replace(${all}, '0{1,${optional}}$', ''), '^[.]$', '0.')`
  return `if(length(${integer}) > ${places.length}, '${overflow}', ${shown})`
}

/** PostgreSQL reads one character for each place of the format, and ignores the rest. Texts that have such a rest are refused. */
export function numberOfText(_: Call, text: Value, given: Value): Value {
  const format = constantOf(given, 'a format')
  const [, currency, whole = '', decimals = ''] =
    /^([L$]?)([09][09,G]*)(?:[.D]([09]+))?$/i.exec(format) ?? refuse(`the format '${format}' of to_number`)
  const start = `${currency && `[$€£]${currency === '$' ? '' : '?'}`}[+-]?`
  const places = Array.from(decimals === '' ? whole : `${whole}.${decimals}`, each =>
    /[,G]/i.test(each) ? ',?' : '[0-9,.]?',
  ).join('')
  const number = `[0-9](,?[0-9]){0,${whole.replaceAll(/\D/g, '').length - 1}}([.][0-9]{0,${decimals.length}})?`
  const fits = [places, number].map(each => `regexp_full_match(${text}, '${start}${each} *')`).join(' AND ')
  const digits = checked(
    `regexp_replace(${text}, '[^0-9.-]', '', 'g')`,
    refuseWhen(`NOT (${fits})`, 'to_number of a text that does not fit its format'),
  )
  const { sql, shape } = fixed(digits, decimals.length)
  return new Value(sql, { ...shape, hasVaryingScale: decimals !== '' })
}

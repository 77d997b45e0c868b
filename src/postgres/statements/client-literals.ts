import { isSign, isWord, type Token } from '../../sql/parser/text/tokens.ts'

/** Clients write some values into a query as constants that DuckDB lacks or reads differently. Their users cannot change that. */

/** Its text is never longer than the range that it replaces. */
export interface Replacement {
  start: number
  end: number
  text: string
}

/** The bounds of Superset's time ranges. */
const ISO_CALLS = [
  { name: 'to_date', format: 'YYYY-MM-DD', value: /^\d{4}-\d\d-\d\d$/, type: 'DATE' },
  {
    name: 'to_timestamp',
    format: 'YYYY-MM-DD HH24:MI:SS.US',
    value: /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{1,6}$/,
    type: 'TIMESTAMPTZ',
  },
]

export function clientLiterals(tokens: readonly Token[]): Replacement[] {
  return tokens.flatMap(
    (_, at) => isoCall(tokens.slice(at, at + 6)) ?? hexBytes(tokens.slice(at, at + 4)) ?? [],
  )
}

function isoCall([name, open, value, comma, format, close]: readonly Token[]): Replacement | undefined {
  if (!isSign(open, '(') || !isSign(comma, ',') || !isSign(close, ')')) return undefined
  if (value?.kind !== 'text' || format?.kind !== 'text') return undefined
  const call = ISO_CALLS.find(
    each => isWord(name, each.name) && each.format === format.value && each.value.test(value.value),
  )
  return call && { start: name!.start, end: close!.end, text: `CAST('${value.value}' AS ${call.type})` }
}

/** psycopg2 writes `'\x4142'::bytea`, of which DuckDB would decode only the first byte. */
function hexBytes([value, firstColon, secondColon, type]: readonly Token[]): Replacement | undefined {
  if (
    value?.kind !== 'text' ||
    !isSign(firstColon, ':') ||
    !isSign(secondColon, ':') ||
    !isWord(type, 'bytea')
  )
    return undefined
  if (!/^\\x[\da-f]*$/i.test(value.value) || value.value.length % 2 !== 0) return undefined
  return { start: value.start, end: type!.end, text: ` unhex('${value.value.slice(2)}')` }
}

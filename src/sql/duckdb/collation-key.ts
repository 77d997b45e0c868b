import { literal } from './sql-text.ts'

/**
 * The ways in which Shoal can sort by a language. glibc has ICU's order of letters, but looks at punctuation only if all else is
 * equal. In some languages, such as Spanish and Polish, it counts a space as a letter.
 */
export const COLLATION_ORDERS = ['icu', 'glibc', 'glibc-spaces'] as const

const LAST_CODE_POINT = 0x10ffff

export type CollationOrder = (typeof COLLATION_ORDERS)[number]

/**
 * SQL for a text whose bytes sort as the given text does in a language. Unlike COLLATE, it survives a shuffle. It ends in NUL
 * and the text itself, since PostgreSQL breaks ties by bytes.
 * @param text SQL, which is repeated.
 */
export function collationKey(text: string, locale: string, order: CollationOrder): string {
  if (order === 'icu') return `(icu_sort_key(${text}, ${literal(locale)}) || chr(0) || ${text})`
  const letters = String.raw`\pL\pM\pN\p{Sc}${order === 'glibc' ? '' : ' '}`
  const words = `icu_sort_key(regexp_replace(${text}, '[^${letters}]+', '', 'g'), ${literal(locale)})`
  const punctuation = `regexp_replace(${text}, '[${letters}]', chr(${LAST_CODE_POINT}), 'g')`
  return `(${words} || chr(0) || ${punctuation} || chr(0) || ${text})`
}

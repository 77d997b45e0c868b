import { pick, seededRandom } from '../../../src/base/random.ts'
import { edited } from '../../../src/sql/parser/text/source-text.ts'
import { isSign, tokensOf } from '../../../src/sql/parser/text/tokens.ts'

const INTEGERS = ['0', '1', '7', '128', '70000', '16777217', '999999999']
const TEXTS = [`''`, `'a'`, `'b c'`]
const OTHER_TYPES = ['NULL', '3000000000', '1.5', '-1']

/** The query with other compared constants: twice with the same types, and once with other types and NULLs. */
export function withOtherValues(sql: string, seed: number): string[] {
  const random = seededRandom(seed)
  const tokens = tokensOf(sql)
  const variant = (integers: readonly string[], texts: readonly string[]): string => {
    const edits = tokens.flatMap(({ kind, value, start, end }, at) => {
      if (!isSign(tokens[at - 1], '=', '<', '>') || isSign(tokens[at + 1], '.', ':')) return []
      const choices = kind === 'text' ? texts : kind === 'word' && /^\d+$/.test(value) ? integers : []
      return choices.length === 0 ? [] : [{ start, end, text: ` ${pick(random, choices)}` }]
    })
    return edited(sql, edits).sql
  }
  return [variant(INTEGERS, TEXTS), variant(INTEGERS, TEXTS), variant(OTHER_TYPES, ['NULL'])]
}

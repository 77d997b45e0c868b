import { refuse } from '../../refusal.ts'

/** Members of bracket expressions, in a syntax that RE2 and JavaScript share. The classes are those of glibc's C.UTF-8. */

/** Later planes have only ideographs, tags and private characters. */
const CLASSIFIED_CODES = 0x20000
const FOLDED_RANGE_MAX = 2 ** 16
const BLANKS = '\u1680\u2000-\u2006\u2008-\u200a\u205f\u3000'

const CLASSES = new Map<string, () => string>([
  ['digit', () => '0-9'],
  ['xdigit', () => '0-9A-Fa-f'],
  ['ascii', () => String.raw`\x00-\x7f`],
  ['cntrl', () => String.raw`\p{Cc}`],
  ['blank', () => String.raw` \t`],
  ['space', () => String.raw` \t-\r${BLANKS}` + '\u2028\u2029'],
  ['alpha', () => completed(String.raw`\p{L}`, String.raw`(?!\d)[\p{Alphabetic}\p{Nd}]`)],
  ['alnum', () => `0-9${namedClass('alpha')}`],
  ['word', () => `_${namedClass('alnum')}`],
  ['upper', () => completed(String.raw`\p{Lu}\p{Lt}`, String.raw`\p{Uppercase}`)],
  ['lower', () => completed(String.raw`\p{Ll}ǅǈǋǲ`, String.raw`\p{Lowercase}`)],
  [
    'punct',
    () =>
      completed(
        String.raw`\p{P}\p{Cf}\p{Co}`,
        String.raw`(?![\p{Alphabetic} ${BLANKS}])[\p{S}\p{M}\p{No}\p{Zs}]`,
      ),
  ],
])

const computed = new Map<string, string>()

export function namedClass(name: string): string {
  return computed.getOrInsertComputed(name, CLASSES.get(name) ?? refuse(`the character class [:${name}:]`))
}

/** RE2 has only Unicode's general categories, so the other wanted characters are listed. */
function completed(categories: string, wanted: string): string {
  const all = codesBetween(0, CLASSIFIED_CODES).join('')
  const runs = all.match(new RegExp(`(?:(?![${categories}])${wanted})+`, 'gu'))!.map(run => Array.from(run))
  return categories + runs.map(run => range(run[0]!, run.at(-1)!)).join('')
}

function codesBetween(first: number, last: number): string[] {
  return Array.from({ length: last - first + 1 }, (_, at) => String.fromCodePoint(first + at))
}

/** Also valid outside of brackets. */
export function escaped(character: string): string {
  return /[\w\P{ASCII} ]/u.test(character) ? character : `\\x${Buffer.from(character).toString('hex')}`
}

export function range(first: string, last: string): string {
  return first === last ? escaped(first) : `${escaped(first)}-${escaped(last)}`
}

/** What a range gains if case is ignored. RE2's own folding adds more, such as the Kelvin sign for k. */
export function otherCases(first: string, last: string): string {
  const [from, to] = [first.codePointAt(0)!, last.codePointAt(0)!]
  if (to - from > FOLDED_RANGE_MAX) refuse('ignoring case in such a wide range of characters')
  return codesBetween(from, to)
    .flatMap(each =>
      [each === 'İ' ? 'i' : each.toLowerCase(), each.toUpperCase()].filter(
        other => other !== each && /^.$/u.test(other),
      ),
    )
    .join('')
}

import { invalidPath, ShoalError } from '../errors.ts'

/** The most patterns that brace expansion (`{a,b}{c,d}…`) may produce. */
const EXPANSIONS_MAX = 1_000
/** Bounds the characters copied by one brace expansion. It runs on a peer, and must not delay heartbeats. */
const EXPANDED_CHARS_MAX = 2 ** 22

/** An element of a pattern: `*`, or a test for a single character. */
type Token = 'any' | ((character: string) => boolean)

/** Whether the path contains an unescaped `*`, `?`, `[…]` or `{…}`. */
export function isPattern(path: string): boolean {
  for (let at = 0; at < path.length; at++) {
    if (path[at] === '\\') at++
    else if ('*?[{'.includes(path[at]!)) return true
  }
  return false
}

/** Separates the literal directory that a pattern begins with from the rest. A plain path has no rest. */
export function splitPattern(pattern: string): { directory: string; rest: string } {
  const names = pattern.split('/')
  const rest = names.some(isPattern) ? names.splice(names.findIndex(isPattern)) : []
  const directory = unescapeGlob(`${names.join('/')}/`).replace(/(?<=[^:/])\/+$/, '')
  return { directory, rest: rest.join('/') }
}

/** The pattern that matches only this path. */
export function escapeGlob(path: string): string {
  return path.replaceAll(/[\\*?[\]{}]/g, '\\$&')
}

/** Removes the backslashes: `\*` stands for a star. */
export function unescapeGlob(path: string): string {
  return path.replaceAll(/\\(.)/g, '$1')
}

/**
 * Refuses a pattern such as `f[1].txt` if it is also the name of a path, or begins with that of a directory, unless it
 * matches just what that name stands for.
 * @param expand Returns the matches of another pattern, and none for a missing path.
 * @param spelled Turns a pattern into what the user has to write.
 * @throws INVALID_PATH
 */
export async function refuseAmbiguous(
  pattern: string,
  matches: readonly string[],
  expand: (pattern: string) => Promise<readonly string[]> | readonly string[],
  spelled: (pattern: string) => string = each => each,
): Promise<void> {
  // `*` and `?` match themselves, so such a name would be among the matches.
  if (!/[[{]/.test(pattern) && !matches.some(path => /[*?]/.test(path))) return
  const names = pattern.split('/')
  const first = names.findIndex(isPattern)
  let literal = names
  for (const [at, name] of names.entries()) {
    if (!isPattern(name)) continue
    const escaped = literal.with(at, escapeGlob(name))
    if ((await expand(escaped.slice(0, at + 1).join('/'))).length === 0) break
    literal = escaped
  }
  if (literal === names) return
  const named = new Set(await expand(literal.join('/')))
  if (matches.length === 0 ? named.size === 0 : matches.every(path => named.has(path))) return
  const path = spelled(pattern)
  const asName = spelled(literal.join('/'))
  // Empty alternatives change the spelling of a pattern, but not its matches.
  const asGlob = spelled(names.with(first, `${names[first]}{,}`).join('/'))
  const reason =
    matches.length === 0
      ? `it has the name of an existing path, but as a glob it matches nothing: write '${asName}'`
      : `it has the name of an existing path, but as a glob it matches others: write '${asName}' for the name, or '${asGlob}' for the glob`
  throw new ShoalError('INVALID_PATH', { path, reason }, `${path} is ambiguous: ${reason}`)
}

/**
 * Expands `{a,b}` as HDFS and shells do. Braces may nest and contain slashes.
 * @throws INVALID_PATH for an unclosed brace, or if the expansions are too many or too long
 */
export function expandBraces(pattern: string): string[] {
  const found: string[] = []
  const pending = [pattern]
  let chars = 0
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    chars += next.length
    if (chars > EXPANDED_CHARS_MAX) throw invalidPath(pattern, 'its braces expand to too much text')
    const brace = firstBrace(next)
    if (brace === undefined) found.push(next)
    else {
      const { start, end, choices } = brace
      for (const choice of choices.reverse()) pending.push(next.slice(0, start) + choice + next.slice(end))
    }
    if (pending.length + found.length > EXPANSIONS_MAX)
      throw invalidPath(pattern, `its braces stand for more than ${EXPANSIONS_MAX} paths`)
  }
  return found
}

function firstBrace(pattern: string): { start: number; end: number; choices: string[] } | undefined {
  let start = -1
  let depth = 0
  let from = 0
  const choices: string[] = []
  for (let at = 0; at < pattern.length; at++) {
    const character = pattern[at]
    if (character === '\\') at++
    else if (character === '{') {
      if (depth++ === 0) {
        start = at
        from = at + 1
      }
    } else if (depth === 0) continue
    else if (character === ',' && depth === 1) {
      choices.push(pattern.slice(from, at))
      from = at + 1
    } else if (character === '}' && --depth === 0) {
      return { start, end: at + 1, choices: [...choices, pattern.slice(from, at)] }
    }
  }
  if (depth > 0) throw invalidPath(pattern, 'a { in it is not closed; write \\{ for the character itself')
  return undefined
}

/**
 * Compiles the pattern of one path segment: `*`, `?`, `[a-c]`, its negations `[^a-c]` and `[!a-c]`, and `\` as the
 * escape. Matching takes O(name × pattern) time for any pattern.
 * @throws INVALID_PATH for an unclosed `[`
 */
export function nameMatcher(pattern: string): (name: string) => boolean {
  const tokens = tokensOf(pattern)
  return name => {
    const characters = Array.from(name)
    let token = 0
    let at = 0
    let star = -1
    let resume = 0
    while (at < characters.length) {
      const test = tokens[token]
      if (test === 'any') {
        star = token++
        resume = at
      } else if (test?.(characters[at]!) === true) {
        token++
        at++
      } else if (star !== -1) {
        // Backtrack: the last star consumes one more character.
        token = star + 1
        at = ++resume
      } else return false
    }
    while (tokens[token] === 'any') token++
    return token === tokens.length
  }
}

function tokensOf(pattern: string): Token[] {
  const characters = Array.from(pattern)
  const tokens: Token[] = []
  for (let at = 0; at < characters.length; at++) {
    const character = characters[at]!
    if (character === '*') {
      if (tokens.at(-1) !== 'any') tokens.push('any')
    } else if (character === '?') tokens.push(() => true)
    else if (character === '[') {
      const { test, end } = classAt(characters, at)
      tokens.push(test)
      at = end
    } else {
      const literal = character === '\\' && at + 1 < characters.length ? characters[++at]! : character
      tokens.push(other => other === literal)
    }
  }
  return tokens
}

function classAt(
  characters: readonly string[],
  open: number,
): { test: (character: string) => boolean; end: number } {
  const isNegated = characters[open + 1] === '^' || characters[open + 1] === '!'
  const first = open + (isNegated ? 2 : 1)
  const ranges: [low: string, high: string][] = []
  for (let at = first; at < characters.length; at++) {
    // A `]` right after the opening bracket is a literal.
    if (characters[at] === ']' && at > first) {
      const isIn = (character: string): boolean =>
        ranges.some(([low, high]) => codeOf(low) <= codeOf(character) && codeOf(character) <= codeOf(high))
      return { test: character => isIn(character) !== isNegated, end: at }
    }
    if (characters[at] === '\\') at++
    const low = characters[at] ?? ''
    const high = characters[at + 2]
    if (characters[at + 1] === '-' && high !== undefined && high !== ']') {
      ranges.push([low, high])
      at += 2
    } else ranges.push([low, low])
  }
  throw invalidPath(characters.join(''), 'a [ in it is not closed; write \\[ for the character itself')
}

function codeOf(character: string): number {
  return character.codePointAt(0) ?? -1
}

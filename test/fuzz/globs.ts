import assert from 'node:assert/strict'
import { hasCode } from '../../src/base/errors.ts'
import { below, pick, type Random } from '../../src/base/random.ts'
import { nameMatcher, expandBraces } from '../../src/base/paths/glob.ts'
import { textOf } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'

/** A glob fragment and the equivalent regular expression. */
type Piece = readonly [pattern: string, expression: string]

const PIECES: readonly Piece[] = [
  ['*', '[^]*'],
  ['?', '[^]'],
  ['a', 'a'],
  ['b', 'b'],
  ['-', '-'],
  [']', '\\]'],
  ['}', '\\}'],
  [',', ','],
  ['\\*', '\\*'],
  ['\\[', '\\['],
  ['\\{', '\\{'],
  ['[a-b]', '[ab]'],
  ['[^a]', '[^a]'],
  ['[!b-]', '[^b\\-]'],
  ['[]a]', '[\\]a]'],
  ['[*?]', '[*?]'],
  ['😀', '😀'],
]
const CHARACTERS = ['a', 'b', '-', ']', '}', ',', '*', '?', '[', '{', '😀', '^', '!']

function patternOf(random: Random, depth: number): Piece {
  const pieces = Array.from({ length: below(random, 5) }, (): Piece => {
    if (depth > 0 && below(random, 5) === 0) {
      const choices = Array.from({ length: 1 + below(random, 3) }, () => patternOf(random, depth - 1))
      return [
        `{${choices.map(([text]) => text).join(',')}}`,
        `(?:${choices.map(([, text]) => text).join('|')})`,
      ]
    }
    const plain = PIECES.filter(([text]) => depth === 2 || (text !== ',' && text !== '}'))
    return pick(random, plain)!
  })
  return [pieces.map(([text]) => text).join(''), pieces.map(([, text]) => text).join('')]
}

/** A glob matches the same names as its regular expression. Random text compiles or fails with INVALID_PATH. */
export const globs: FuzzTarget = {
  name: 'globs',
  play(random) {
    const [pattern, expression] = patternOf(random, 2)
    const meant = new RegExp(`^${expression}$`, 'u')
    const fits = expandBraces(pattern).map(nameMatcher)
    for (let times = 0; times < 5; times++) {
      const name = textOf(random, CHARACTERS, 6)
      assert.equal(
        fits.some(fit => fit(name)),
        meant.test(name),
        `${pattern} and ${name}`,
      )
    }
    try {
      expandBraces(textOf(random, ['{', '}', ',', '[', ']', '\\', '*', '-', 'a'], 30)).map(nameMatcher)
    } catch (error) {
      if (!hasCode(error, 'INVALID_PATH')) throw error
    }
  },
}

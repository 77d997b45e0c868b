import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const TOUR = new URL('../../docs/internals/tour.md', import.meta.url)
const OPERATORS = new Set(['textFile', 'flatMap', 'reduceByKey'])

/** Each stop is a heading that links a file, a line that names what to read there, and its text. */
const stops = Array.from(
  readFileSync(TOUR, 'utf8').matchAll(/^### \d+\. \[.+\]\((.+)\)\n\nRead (.+)\n([^]*?)(?=^#|(?![^]))/gm),
  ([, path = '', toRead = '', text = '']) => ({ path, toRead, text }),
)

function namesIn(markdown: string, pattern: RegExp): string[] {
  return Array.from(markdown.matchAll(pattern), ([, name = '']) => name)
}

test('every stop of the tour names what to read', () => {
  expect(stops.length).toBeGreaterThan(10)
  expect(stops).toHaveLength(readFileSync(TOUR, 'utf8').split('\n### ').length - 1)
})

test.each(stops)('$path contains the identifiers that the tour mentions', ({ path, toRead, text }) => {
  const source = readFileSync(new URL(path, TOUR), 'utf8')
  const declares = (name: string): boolean =>
    new RegExp(String.raw`(?:function\*?|class|interface) ${name}\b|^  (?:async )?\*?${name}[<(]`, 'm').test(
      source,
    )
  expect(namesIn(toRead, /`(#?\w+)`/g).filter(name => !declares(name))).toEqual([])
  // The text also names helpers that the file uses, and the program's operators, which it need not.
  const helpers = namesIn(text, /`(#\w+|[A-Za-z][a-z]+[A-Z]\w+)`/g)
  expect(helpers.filter(name => !source.includes(name) && !OPERATORS.has(name))).toEqual([])
})

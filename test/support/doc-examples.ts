import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface DocExample {
  /** Relative to the repository. */
  file: string
  /** First line of its code in the file. */
  line: number
  code: string
}

/** From the tag to the next tag, or to the end of the comment. */
const EXAMPLE = /\* @example\b ?([^]*?)(?=\n\s*\* @\w|\s*\*\/)/g

/** Every `@example` in the doc comments of `src`. */
export function docExamples(root: string): DocExample[] {
  return readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .toSorted()
    .flatMap(name => examplesOf(join('src', name), readFileSync(join(root, 'src', name), 'utf8')))
}

function examplesOf(file: string, source: string): DocExample[] {
  return [...source.matchAll(EXAMPLE)].map(({ index, 1: text = '' }) => ({
    file,
    line: source.slice(0, index).split('\n').length + (text.startsWith('\n') ? 1 : 0),
    code: text.replaceAll(/^ *\*(?: |$)/gm, '').replace(/^\n/, ''),
  }))
}

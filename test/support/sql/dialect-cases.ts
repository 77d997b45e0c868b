import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The topic files of `test/fixtures/sql-dialect`, whose README describes their format. */

export const DIALECT_FOLDER = join(import.meta.dirname, '../../fixtures/sql-dialect')
const RECORDED = '--> '

export interface DialectCase {
  /** A query, or a script that ends with one. */
  sql: string
  /** The lines of its result. Empty until it is recorded. */
  recording: string[]
}

export function topicFiles(): string[] {
  return globSync('*.sql', { cwd: DIALECT_FOLDER }).toSorted()
}

export function readCases(file: string): DialectCase[] {
  const text = readFileSync(join(DIALECT_FOLDER, file), 'utf8')
  return text
    .trim()
    .split(/\n{2,}/)
    .map(paragraph => {
      const [sql = '', ...recording] = paragraph.split(`\n${RECORDED}`)
      return { sql, recording }
    })
}

export function writeCases(file: string, cases: readonly DialectCase[]): void {
  const paragraphs = cases.map(({ sql, recording }) => [sql, ...recording].join(`\n${RECORDED}`))
  writeFileSync(join(DIALECT_FOLDER, file), `${paragraphs.join('\n\n')}\n`)
}

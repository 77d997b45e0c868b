import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { blocksOf, programOf } from '../../support/readme-blocks.ts'

/** The tables of docs/from-spark.md run as one program, after the block that defines their datasets. */

const PAGE = readFileSync(new URL('../../../docs/from-spark.md', import.meta.url), 'utf8')
const LIBRARY = new URL('../../../src/index.ts', import.meta.url).href

test('every line of TypeScript in the tables runs, and gives the result beside it', async () => {
  const rows = [...PAGE.matchAll(/^\| .+ \| Shoal \| result \|\n.+\n((?:\|.+\n)+)/gm)].flatMap(([, table]) =>
    table!.trimEnd().split('\n'),
  )
  const statements = rows.map(row => {
    const [, , code, result] = row.split('|').map(cell => cell.trim().slice(1, -1))
    return result === '' ? `;${code}` : `;${code} // → ${result}`
  })
  const setup = blocksOf(PAGE)[0]!
  const { code, shown } = programOf({ ...setup, code: setup.code + statements.join('\n') }, LIBRARY)
  expect(shown).toBeGreaterThan(30)

  const folder = await mkdtemp(join(tmpdir(), 'shoal-from-spark-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const file = join(folder, 'tables.mjs')
  await writeFile(file, code)
  const { stdout } = await promisify(execFile)(process.execPath, [file], { timeout: 60_000 })
  const results = stdout
    .split('\n')
    .filter(line => line.startsWith('["'))
    .map(line => JSON.parse(line) as [expected: string, actual: string])
  expect(results).toHaveLength(shown)
  expect(results.map(([, actual]) => actual)).toEqual(results.map(([expected]) => expected))
})

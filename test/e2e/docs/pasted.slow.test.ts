import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { orUndefined } from '../../../src/base/fallbacks.ts'
import { prepare } from '../../../src/cli/repl/evaluator.ts'
import { PipedLines } from '../../../src/cli/repl/input/piped-lines.ts'
import { IncompleteSnippet, parseSnippet } from '../../../src/cli/repl/snippet-parser.ts'
import { TerminalSession } from '../../support/cli/terminal-session.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { docExamples } from '../../support/doc-examples.ts'
import { blocksOf } from '../../support/readme-blocks.ts'

/** The examples of the manual and of the doc comments can be pasted into the REPL. */

const ROOT = join(import.meta.dirname, '../../..')
const pages = globSync(['README.md', 'docs/**/*.md'], { cwd: ROOT, exclude: ['docs/reference/api/*'] })
/** Parts of NestJS projects. Node runs no decorators, in a file or in the REPL. */
const NEEDS_COMPILER = /(?:^|\s)@[A-Z]\w*\(|\bthis\.mesh\b/
const examples = [
  ...docExamples(ROOT),
  ...pages.flatMap(file =>
    blocksOf(readFileSync(join(ROOT, file), 'utf8'))
      .filter(({ language }) => language === 'ts' || language === 'js')
      .filter(({ code }) => !NEEDS_COMPILER.test(code))
      .map(block => ({ ...block, file })),
  ),
]
const cluster = useSharedCluster()

/** The statements of some code, without types and layout. Those that share a line are joined. */
function statementsOf(code: string): string[] {
  const { text, program } = parseSnippet(code, 'example')
  const statements: string[] = []
  for (const statement of program.body.filter(({ type }) => type !== 'EmptyStatement')) {
    const isOnNewLine = /(?:^|\n)[ ;]*$/.test(text.slice(0, statement.start))
    const words = text.slice(statement.start, statement.end).replaceAll(/ \/\/ .*|[\s;]/g, '')
    statements.push((isOnNewLine ? '' : statements.pop()) + words)
  }
  return statements
}

/** What the REPL would run, one after another. */
async function snippetsOf(code: string): Promise<string[]> {
  const lines = new PipedLines(Readable.from([code], { objectMode: false }), () => false)
  const snippets: string[] = []
  let source = ''
  for (let line = await lines.next(); line !== undefined; line = await lines.next()) {
    source += line
    if (await lines.isContinued(source)) continue
    try {
      prepare(source, 'example')
      snippets.push(source)
      source = ''
    } catch (error) {
      if (!(error instanceof IncompleteSnippet)) return [`throw ${JSON.stringify(String(error))}`]
    }
  }
  return snippets
}

test('every example compiles in the REPL, as the statements that it has as a program', async () => {
  expect(examples.length).toBeGreaterThan(400)
  for (const { file, line, code } of examples) {
    const expected = orUndefined(() => statementsOf(code))
    expect.soft(expected, `${file}:${line} is TypeScript`).toBeDefined()
    const snippets = (await snippetsOf(code)).map(snippet => statementsOf(snippet).join(''))
    expect.soft(snippets.filter(Boolean), `${file}:${line}`).toEqual(expected)
  }
})

/** The programs with chains that need nothing but a mesh, and a sample of the doc comments of DataFrames. */
const RUNNABLE = [
  ...examples.filter(
    ({ file, code }) =>
      /^docs\/(?:guides\/(?:dataframes|kafka)|internals\/tour)/.test(file) &&
      code.includes("from 'shoal'") &&
      /^\s+\.\w/m.test(code),
  ),
  ...examples
    .filter(({ file }) => /^src\/sql\/(?:api\/data-frame|frame\/columns\/functions)/.test(file))
    .filter((_, at) => at % 4 === 0),
]

test('examples that are pasted into a terminal print the results that they show', async () => {
  const env = { ...cluster().env, SHOAL_HISTORY: join(cluster().directory, 'history') }
  await using session = new TerminalSession(['repl'], { cwd: cluster().directory, env })
  await session.expect(/shoal> $/)
  expect(RUNNABLE.length).toBeGreaterThan(10)
  for (const [at, { file, line, code }] of RUNNABLE.entries()) {
    // The expected results must not be found in the echo of the input.
    session.paste(`${code.replaceAll(/ \/\/ → .*/g, '')}\n'end ' + ${at}\n`)
    const shown = await session.expect(new RegExp(`'end ${at}'\\s+shoal> $`))
    expect(shown, `${file}:${line}`).not.toMatch(/error(?: [A-Z_]+)?: |has run already/)
    for (const [, result = ''] of code.matchAll(/^\S.* \/\/ → (.*)/gm))
      expect(shown.replaceAll(/\s/g, ''), `${file}:${line}`).toContain(result.replaceAll(/\s/g, ''))
  }
})

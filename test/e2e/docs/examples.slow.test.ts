import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { beforeAll, expect, test } from 'vitest'
import * as library from '../../../src/index.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { docExamples, type DocExample } from '../../support/doc-examples.ts'
import { programOf } from '../../support/readme-blocks.ts'

/**
 * Every `@example` of a doc comment runs as a module of its own, and gives the results that it shows. It has `mesh` and, unless
 * it imports from 'shoal' itself, all exports of the library. `SHOAL_EXAMPLES=rdd.ts` selects examples by a part of `file:line`.
 */

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const LIBRARY = pathToFileURL(join(ROOT, 'src/index.ts')).href
const IMPORT = `import { ${Object.keys(library).join(', ')} } from 'shoal'\n`
/** Each has its own connection and runs one example at a time, since some examples cancel all jobs of their context. */
const PROCESSES = 3
/** These give their program workers of its own. They run last, or the processes would keep replacing each other's workers. */
const OWN_WORKERS = /\b(?:everywhere|setup|runtimeEnv)\b/

interface Outcome {
  shown: number
  results: [expected: string, actual: string, line: number][]
  errors: string[]
}

const cluster = useSharedCluster()
const examples = docExamples(ROOT)
  .map(example => ({ ...example, place: `${example.file}:${example.line}` }))
  .filter(({ place }) => place.includes(process.env['SHOAL_EXAMPLES'] ?? ''))
/** By the file that the example was written to. */
const outcomes = new Map<string, Outcome>()

function moduleOf({ file, line }: DocExample): string {
  return join(cluster().directory, `${file.replaceAll('/', '-')}-${line}.mjs`)
}

function write(example: DocExample): void {
  const outcome: Outcome = { shown: 0, results: [], errors: [] }
  outcomes.set(moduleOf(example), outcome)
  const imports = example.code.includes("from 'shoal'") ? '\n' : IMPORT
  try {
    const block = { language: 'ts', code: imports + example.code, line: example.line - 1 }
    const { code, shown } = programOf(block, LIBRARY)
    outcome.shown = shown
    writeFileSync(moduleOf(example), code)
  } catch (error) {
    outcome.errors.push(String(error))
  }
}

async function run(modules: string[]): Promise<void> {
  const main = join(ROOT, 'test/support/examples-main.ts')
  const options = { cwd: cluster().directory, env: { ...process.env, ...cluster().env } }
  const { promise, resolve } = Promise.withResolvers<[Error | null, string]>()
  execFile(process.execPath, ['--no-warnings', main, ...modules], options, (error, stdout) =>
    resolve([error, stdout]),
  )
  const [crash, printed] = await promise
  let current: Outcome | undefined
  let started = 0
  for (const line of printed.split('\n')) {
    if (line.startsWith('#example ')) current = outcomes.get(modules[started++]!)
    else if (line.startsWith('#failed ')) current?.errors.push(JSON.parse(line.slice('#failed '.length)))
    else if (line.startsWith('["')) current?.results.push(JSON.parse(line))
  }
  if (crash !== null && current === undefined) throw crash
  if (crash !== null) current?.errors.push(crash.message.replace(/^.*/, 'The process ended:'))
  // The example that ended the process must not hide those after it.
  if (started > 0 && started < modules.length) await run(modules.slice(started))
}

beforeAll(async () => {
  const rank = ({ code }: DocExample): number => Number(OWN_WORKERS.test(code))
  examples.toSorted((a, b) => rank(a) - rank(b)).forEach(write)
  const modules = [...outcomes].filter(([, { errors }]) => errors.length === 0).map(([file]) => file)
  const shares = Map.groupBy(modules, (_, index) => index % PROCESSES)
  await Promise.all(shares.values().map(run))
})

test.each(examples.map(example => [example.place, example] as const))('%s', (_, example) => {
  const { shown, results, errors } = outcomes.get(moduleOf(example))!
  expect(errors.join('\n'), 'errors').toBe('')
  expect(shown, 'results that it shows as `expression // → result`').toBeGreaterThan(0)
  for (const [expected, actual, line] of results) expect.soft(actual, `line ${line}`).toBe(expected)
  expect(new Set(results.map(([, , line]) => line)).size, 'shown results that it reached').toBe(shown)
})

import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import { meshVersionFor, VersionGate } from '../../../src/node/jobs/version-gate.ts'
import { LocalFiles } from '../../../src/rdd/local/local-files.ts'
import { LocalRunner } from '../../../src/rdd/local/local-runner.ts'
import { encodePlan } from '../../../src/rdd/messages/plan-codec.ts'
import type { JobRunner } from '../../../src/rdd/plan/ports/job-runner.ts'
import type { Plan } from '../../../src/rdd/plan/plan.ts'
import { SqlContext } from '../../../src/sql/index.ts'
import { OwnProject } from '../../support/closure/own-project.ts'

/** Which of the program's private state enters a plan, and what that means for a mesh with peers of 0.8.0. */

const project = new OwnProject()
afterAll(() => project[Symbol.dispose]())
afterEach(() => void (vi.unstubAllEnvs(), vi.restoreAllMocks()))

const SECRET = 'open sesame'
const PATH = JSON.stringify(project.write('held.txt', SECRET))
project.write('words.txt', 'a')
project.install(
  'vault',
  {},
  { 'index.js': `exports.load = () => require('fs').readFileSync(${PATH}, 'utf8')` },
)
const HEAD = `import fs, { readFileSync } from 'node:fs'; import { join } from 'node:path'; import { load } from 'vault'\n`
let programs = 0

/** The plan that maps with a module's `f`. */
async function planOf(text: string): Promise<Plan> {
  const { f } = await project.program<{ f: () => unknown }>(`program${programs++}.mjs`, HEAD + text)
  const plans: Plan[] = []
  const files = new LocalFiles({})
  const inner = new LocalRunner({ files })
  const runner: JobRunner = {
    run: (plan, options) => (plans.push(plan), inner.run(plan, options)),
    forget() {},
  }
  await new SqlContext({ runner, files, defaultPartitions: 1, onWarning() {} }).range(1).map(f).collect()
  return plans.at(-1)!
}

const holdsSecret = async (text: string): Promise<boolean> => {
  vi.stubEnv('HELD', SECRET)
  return Buffer.from(encodePlan(await planOf(text))).includes(SECRET)
}

describe.each([
  [`'open' + ' sesame'`, true],
  [`join('open', 'sesame').replace('/', ' ')`, true],
  ['process.env.HELD', false],
  ['globalThis.process.env.HELD', false],
  [`readFileSync(${PATH}, 'utf8')`, false],
  [`fs.readFileSync(${PATH}, 'utf8')`, false],
  ['load()', false],
])('a private field from %s is sent: %s', (value, isSent) => {
  test('in a constant', async () => {
    const text = `class Client { #held; constructor(held) { this.#held = held } size() { return this.#held.length } }
      const api = new Client(${value})
      export const f = () => api.size(), other = () => 1 + api.size()`
    expect(await holdsSecret(text)).toBe(isSent)
  })

  test.each([
    `class Api { static #held = ${value}; static size() { return Api.#held.length } }`,
    `const get = () => ${value}
    class Api { static #held; static size() { return (Api.#held ??= get()).length } }
    Api.size()`,
  ])('in a class %#', async type => {
    expect(await holdsSecret(`${type}\nexport const f = () => Api.size()`)).toBe(isSent)
  })
})

const withRates = (use: string): string => `class Rates {
    #rate = 1
    put(rate) { this.#rate = rate }
    get() { return this.#rate }
    size() { return 1 }
  }
  const rates = new Rates()
  export const f = () => rates.get()
  export function other(show) { ${use} }`

test.each([
  [withRates('show(rates.size()); rates.put(2)'), 8, 1],
  [withRates('show(rates.size())'), 7, 1],
  [withRates('show(rates.get())'), 7, 0],
  [`const WORDS = join(import.meta.dirname, 'words.txt')\nexport const f = () => fs.existsSync(WORDS)`, 7, 1],
  [`export const f = () => fs.existsSync('package.json')`, 7, 0],
])(
  'only an evident change waits for the peers of 0.8.0, and the doubtful cases warn: %#',
  async (text, needed, warnings) => {
    const plan = await planOf(text)
    expect(meshVersionFor(plan)).toBe(needed)
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    for (const version of [8, 7]) {
      const gate = new VersionGate({
        callLeader: async message => message.reply.parse({ version, outdated: [], silent: [] }),
      })
      await Promise.all([gate.warnOfOlderPeers(plan, {}), gate.warnOfOlderPeers(plan, {})])
      expect(warn).toHaveBeenCalledTimes(version === 8 ? 0 : warnings)
    }
  },
)

test('a class that its package does not export waits for the peers of 0.8.0', async () => {
  const index = 'class Node {}\nexports.Tree = class Tree { grow() { this.root = new Node(); return this } }'
  project.install('trees', {}, { 'index.js': index })
  const versionFor = async (tree: string) =>
    meshVersionFor(
      await planOf(`import { Tree } from 'trees'\nconst tree = ${tree}\nexport const f = () => !tree`),
    )
  expect(await versionFor('new Tree()')).toBe(7)
  expect(await versionFor('new Tree().grow()')).toBe(8)
})

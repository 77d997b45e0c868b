import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterEach, describe, expect, test } from 'vitest'
import { checkProgram, type Hooks } from '../../support/programs/check-program.ts'
import { FAMILIES, generatePrograms } from '../../support/programs/generate-program.ts'
import { firstSeed } from '../../support/programs/first-seed.ts'
import { nodeOf } from '../../support/releases/own-node.ts'
import { releasedBuild } from '../../support/releases/released-build.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { inRotation, runs } from '../../support/seeds.ts'

const RELEASE = '435fdb2'
const MAIN = fileURLToPath(new URL('../../support/programs/programs-main.ts', import.meta.url))
const SEEDS = runs(1, 2)

describe.each([1, 4])('generated programs on peers with %i workers', workers => {
  const cluster = useCluster(3, { workers })
  afterEach(() => cluster().heal())

  /** Programs run side by side, so that one death hits all of them. The victim is not the client's peer. */
  async function prepare() {
    const [victim, door] = await cluster().followers()
    const mesh = await cluster().connectWith({ onWarning() {} }, door)
    const programs = generatePrograms(inRotation(FAMILIES, workers, 2), firstSeed(), SEEDS)
    async function expectAgreement(hooksOf: () => Hooks & { onEnd?: () => void } = () => ({})) {
      const failures = await Promise.all(
        programs.map(program => {
          const hooks = hooksOf()
          return checkProgram(program, mesh, hooks).finally(hooks.onEnd)
        }),
      )
      const reports = failures.flatMap(failure => failure?.report ?? [])
      if (reports.length > 0) expect.fail(reports.join('\n'))
    }
    return { victim: victim!, count: programs.length, expectAgreement }
  }

  test('give the same results as plain iterators', async () => {
    const { expectAgreement } = await prepare()
    await expectAgreement()
  })

  test('give the same results when a peer with cached partitions is killed between actions', async () => {
    const { victim, count, expectAgreement } = await prepare()
    const arrivals = Array.from({ length: count }, () => Promise.withResolvers<void>())
    const killed = Promise.all(arrivals.map(({ promise }) => promise)).then(() => victim.kill())
    await expectAgreement(() => {
      const { resolve } = arrivals.pop()!
      return { pause: () => (resolve(), killed), onEnd: resolve }
    })
    await killed
  })

  test('give the same results when a peer is killed during actions', async () => {
    const { victim, count, expectAgreement } = await prepare()
    let results = 0
    let killed: Promise<void> | undefined
    await expectAgreement(() => ({
      losesPeer: true,
      onResult() {
        if (++results === count) killed = victim.kill()
      },
    }))
    await killed
    expect(victim.isRunning).toBe(false)
  })
})

test('0.2.0 gives wrong answers in every family of programs', async () => {
  await using folder = await tempFolder('release')
  const program = await releasedBuild(folder.path, RELEASE)
  const { stdout } = await promisify(execFile)(
    nodeOf(program),
    [MAIN, join(folder.path, 'src/index.ts'), '1', '5'],
    { timeout: 200_000 },
  )
  const failures = stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  const wrong = failures.filter(({ kind }) => kind === 'wrong').map(({ family }) => family)
  expect([...new Set(wrong)]).toEqual(FAMILIES)
})

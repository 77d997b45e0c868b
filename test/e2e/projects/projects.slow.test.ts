import { hash } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { packTarball, UserProject } from '../../support/package/user-project.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { JEST_PROJECT } from './jest-project.ts'
import { NEST_PROJECT } from './nest-project.ts'
import { NEXT_PROJECT } from './next-project.ts'

/** The tarball in projects of real frameworks. */

/** Beside other tests, a build or an installation takes minutes. */
const INSTALL_TIMEOUT_MS = 600_000
/** `npm run test:release` sets it. Next.js is large, and slow to build. */
const testsNext = process.env['SHOAL_TEST_NEXT'] !== undefined

const cluster = useCluster(1, { workers: 2, tasks: 'processes' })
let folder, tarball

beforeAll(async () => {
  folder = await tempFolder('projects')
  tarball = await packTarball(folder.path)
}, INSTALL_TIMEOUT_MS)
afterAll(() => folder?.[Symbol.asyncDispose](), INSTALL_TIMEOUT_MS)

function meshVariables() {
  const { addresses, dataDirectory } = cluster().peers[0]!
  return { SHOAL_PEER: addresses[0], SHOAL_KEY: join(dataDirectory, 'mesh.key') }
}

describe('NestJS', () => {
  let project: UserProject
  beforeAll(async () => {
    project = await UserProject.install(join(folder.path, 'nest'), tarball, NEST_PROJECT)
    expect(await project.run('tsc')).toEqual({ code: 0, stdout: '', stderr: '' })
  }, INSTALL_TIMEOUT_MS)

  async function report(args: string) {
    const { stdout, stderr } = await project.run(`node dist/main.js ${args}`, {
      ...meshVariables(),
      TAX_RATE: 'nineteen',
    })
    expect(stderr).toBe('')
    return JSON.parse(stdout)
  }

  test.each(['mesh', 'local'])('decorators convert, hide and validate fields: %s', async where => {
    expect(await report(`${where} orders`)).toEqual({
      result: { quantities: [3, 1], shown: { quantity: 2 }, valid: [true, false], type: 'String' },
      warnings: [],
    })
  })

  test.each(['mesh', 'local'])('ConfigService needs its variable to be sent: %s', async where => {
    expect(await report(`${where} tax`)).toEqual(
      where === 'mesh'
        ? { result: 'CLOSURE_REFUSED', warnings: [] }
        : { result: 'nineteen', warnings: [expect.stringContaining('TAX_RATE')] },
    )
    expect(await report(`${where} tax TAX_RATE`)).toEqual({ result: 'nineteen', warnings: [] })
  })
})

describe('Jest', () => {
  let project: UserProject
  beforeAll(async () => {
    project = await UserProject.install(join(folder.path, 'jest'), tarball, JEST_PROJECT)
  }, INSTALL_TIMEOUT_MS)
  const jest = (args: string, env = {}) =>
    project.run(`jest --cacheDirectory=.cache ${args}`, { ...meshVariables(), ...env })

  test.each(['--no-coverage', '--coverage'])('runs jobs with %s', async option => {
    const { code, stderr } = await jest(option, { NODE_OPTIONS: '--experimental-vm-modules --expose-gc' })
    expect(stderr).toContain('14 passed, 14 total')
    expect(code).toBe(0)
  })

  test('names the setting that its default mode lacks', async () => {
    expect((await jest('')).stderr).toContain('NODE_OPTIONS=--experimental-vm-modules')
  })
})

describe.runIf(testsNext)('Next.js', { timeout: INSTALL_TIMEOUT_MS }, () => {
  const env = { NEXT_TELEMETRY_DISABLED: '1' }
  let project: UserProject
  beforeAll(async () => {
    project = await UserProject.install(join(folder.path, 'next'), tarball, NEXT_PROJECT)
  }, INSTALL_TIMEOUT_MS)

  test('a build that bundles Shoal names the setting', async () => {
    const { code, stdout, stderr } = await project.run('next build', env)
    expect(stdout + stderr).toContain('serverExternalPackages')
    expect(code).toBe(1)
  })

  test('a production build runs jobs', async () => {
    const external = { ...env, EXTERNAL: 'shoal,zod,dayjs,decimal.js' }
    expect(await project.run('next build', external)).toMatchObject({ code: 0 })
    const server = project.start('next start -H 127.0.0.1 -p 0', { ...external, ...meshVariables() })
    const closed = once(server, 'close')
    onTestFinished(async () => {
      server.kill()
      await closed
    })
    let output = ''
    server.stdout!.on('data', chunk => (output += chunk))
    await expect.poll(() => output).toContain('Ready')
    const response = await fetch(`${/http:\/\/127\.0\.0\.1:\d+/.exec(output)![0]}/api/job`)
    expect(await response.json()).toEqual({
      closure: '4!',
      crypto: hash('md5', '4'),
      schema: expect.stringContaining('everywhere('),
      everywhere: 4,
      setting: expect.stringContaining(
        'money.ts:3: workers do not run this line, which configures decimal.js',
      ),
      settingEverywhere: 'Mai',
    })
  })
})

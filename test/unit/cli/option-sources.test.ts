import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Command } from 'commander'
import { afterEach, expect, test, vi } from 'vitest'
import { program } from '../../../src/cli/main.ts'
import { givenOptions, variableOf } from '../../../src/cli/option-sources.ts'
import { several, wholeNumber } from '../../../src/cli/settings.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

afterEach(() => vi.unstubAllEnvs())

async function given(argv: string[], lines: readonly string[] = []): Promise<Record<string, unknown>> {
  await using folder = await tempFolder('options')
  const file = join(folder.path, 'peer.conf')
  await writeFile(file, lines.join('\n'))
  const command = new Command()
    .option('--mesh-key <file>', '', '.shoal/mesh.key')
    .option('--workers <n>', '', wholeNumber('--workers', 1, 8))
    .option('--join <address>', '', several)
    .option('--allow-chaos', '')
    .option('--log <file>', '')
  command.parse(argv, { from: 'user' })
  return givenOptions(command, command.options, lines.length === 0 ? undefined : file)
}

test('options come from the command line, else from the environment, else from the file', async () => {
  const lines = [
    '# notes',
    'SHOAL_WORKERS=1',
    'SHOAL_MESH_KEY="a b"',
    'SHOAL_JOIN=a:1, b:2',
    'SHOAL_ALLOW_CHAOS=true',
  ]
  const ofFile = { workers: 1, meshKey: 'a b', join: ['a:1', 'b:2'], allowChaos: true }
  expect(await given([])).toEqual({})
  expect(await given([], lines)).toEqual(ofFile)
  vi.stubEnv('SHOAL_WORKERS', '2')
  vi.stubEnv('SHOAL_LOG_FILE', 'x.log')
  expect(await given([], lines)).toEqual({ ...ofFile, workers: 2, log: 'x.log' })
  expect(await given(['--workers', '3', '--join', 'c:3'], lines)).toMatchObject({ workers: 3, join: ['c:3'] })
})

test('an invalid value or unknown setting is rejected with its name', async () => {
  await expect(given([], ['SHOAL_WORKERS=many'])).rejects.toThrow(
    /^SHOAL_WORKERS in .*peer\.conf: .*whole number/,
  )
  await expect(given([], ['SHOAL_WORKER=1'])).rejects.toThrow(
    /^SHOAL_WORKER in .*no such setting; there are .*SHOAL_WORKERS/,
  )
  await expect(given([], ['SHOAL_ALLOW_CHAOS=maybe'])).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
})

/** The options specific to `shoal peer`, without those that all commands have. */
const ownOptions = (() => {
  const { options } = program().commands.find(command => command.name() === 'peer')!
  return options.slice(
    0,
    options.findIndex(({ long }) => long === '--config'),
  )
})()

test.each(['examples/service/peer.conf', 'docs/reference/configuration.md'])(
  'shoal peer accepts every setting in %s, including those that are commented out',
  path => {
    const text = readFileSync(join(ROOT, path), 'utf8')
    const names = [...text.matchAll(/^#?(SHOAL_\w+)=/gm)].map(([, name]) => name)
    expect(names.length).toBeGreaterThan(4)
    expect(names.filter(name => !ownOptions.some(option => variableOf(option) === name))).toEqual([])
  },
)

test.for([
  ['SHOAL_NO_RESULT_CACHE', 'true'],
  ['SHOAL_RESULT_CACHE', 'false'],
])('%s=%s turns the result cache off', ([name, value]) => {
  vi.stubEnv(name, value)
  expect(givenOptions(new Command(), ownOptions, undefined)).toMatchObject({ resultCache: false })
})

const hasSystemd = spawnSync('systemd-analyze', ['--version']).status === 0

test.runIf(hasSystemd).each(['shoal.service', 'shoal@.service'])(
  'systemd finds nothing wrong with %s',
  async name => {
    await using folder = await tempFolder('unit')
    const unit = join(folder.path, name)
    const text = readFileSync(join(ROOT, 'examples/service', name), 'utf8')
    // systemd-analyze requires the executable to exist.
    await writeFile(unit, text.replace('/usr/local/bin/shoal', process.execPath))
    const { stderr, status } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' })
    expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
  },
)

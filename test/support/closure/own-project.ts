import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { commandEnvironment } from '../cli/cli-process.ts'
import type { LocalCluster } from '../cluster/local-cluster.ts'
import { PackageFolder } from './package-folder.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const PACKAGES =
  'ajv cheerio date-fns dayjs decimal.js lodash lru-cache luxon marked p-limit pg pino turndown vitest xxhash-wasm zod'

export const IDIOMS = readdirSync(join(ROOT, 'test/fixtures/idioms')).filter(name => name.endsWith('.ts'))

const COMMANDS = {
  node: [],
  tsx: ['--import', import.meta.resolve('tsx')],
  vitest: [join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run', '--disableConsoleIntercept'],
  shoal: [join(ROOT, 'bin/shoal.js')],
}

/** A user's project, with symlinks to Shoal and to the packages that the programs in test/fixtures/idioms import. */
export class OwnProject extends PackageFolder {
  constructor() {
    super()
    this.write('package.json', '{ "type": "module" }')
    mkdirSync(join(this.directory, 'node_modules'))
    symlinkSync(ROOT, join(this.directory, 'node_modules/shoal'))
    for (const name of PACKAGES.split(' ')) this.linkPackage(name)
    cpSync(join(ROOT, 'test/fixtures/idioms'), join(this.directory, 'idioms'), { recursive: true })
    // Make vitest load Shoal through Node, as it does for an installed package.
    const external = JSON.stringify(`^${ROOT}(src|bin)/`)
    this.write(
      'vitest.config.js',
      `export default { test: { server: { deps: { external: [new RegExp(${external})] } } } }`,
    )
  }

  /** Installs one of this repository's dependencies. */
  linkPackage(name: string): void {
    symlinkSync(join(ROOT, 'node_modules', name), join(this.directory, 'node_modules', name))
  }

  link(path: string, target: string): void {
    symlinkSync(join(this.directory, target), join(this.directory, path))
  }

  /** Installs a separate copy of dayjs in a folder, so that its configuration does not affect other programs. */
  copyDayjs(folder: string): void {
    for (const file of ['package.json', 'dayjs.min.js', 'plugin/customParseFormat.js', 'locale/de.js'])
      cpSync(join(ROOT, 'node_modules/dayjs', file), join(this.directory, folder, 'node_modules/dayjs', file))
  }

  /** Runs a program, and returns the values of the "REPORT json" lines that it prints. */
  async run(
    runner: keyof typeof COMMANDS,
    args: string[],
    cluster?: LocalCluster,
    input = '',
  ): Promise<unknown[]> {
    const peer = cluster?.running()[0]
    const env = peer && { SHOAL_PEER: peer.addresses[0]!, SHOAL_KEY: join(peer.dataDirectory, 'mesh.key') }
    const options = { cwd: this.directory, env: commandEnvironment(env), timeout: 220_000 }
    const running = promisify(execFile)(process.execPath, [...COMMANDS[runner], ...args], options)
    running.child.stdin?.end(input)
    const { stdout, stderr } = await running
    const reports = Array.from(stdout.matchAll(/REPORT (.*)/g), ([, json]) => JSON.parse(json!))
    if (reports.length === 0) throw new Error(`no report:\n${stdout}\n${stderr}`)
    return reports
  }
}

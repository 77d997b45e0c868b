import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { cp, mkdir, readdir, symlink, writeFile } from 'node:fs/promises'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { requiresTools } from '../ci-tools.ts'
import { CHECKOUT } from './tested-package.ts'

const run = promisify(execFile)
const PACKED = ['bin', 'scripts', 'src', 'tools/runtime', 'package.json', 'package-lock.json']
const CONFIGS = ['tsconfig.json', 'tsconfig.package.json']
/** Has this Node, but none of the checkout's other programs. */
const PATH = `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`
const hasMountNamespaces = requiresTools || spawnSync('unshare', ['-rm', 'true']).status === 0

/** Runs `npm pack` in a copy of the checkout, because it rebuilds `dist`, which another test may be packing. */
export async function packTarball(folder: string): Promise<string> {
  const copy = join(folder, 'checkout')
  const filter = (path: string): boolean => !path.endsWith('node_modules')
  for (const path of [...PACKED, ...CONFIGS])
    await cp(join(CHECKOUT, path), join(copy, path), { recursive: true, filter })
  await symlink(join(CHECKOUT, 'node_modules'), join(copy, 'node_modules'))
  await run('node', ['scripts/package/build.ts'], { cwd: copy, env: { ...process.env, PATH } })
  await run('npm', ['pack', '--pack-destination', folder], { cwd: copy, maxBuffer: 2 ** 26 })
  return join(
    folder,
    (await readdir(folder)).find(name => name.endsWith('.tgz'))!,
  )
}

/**
 * A user's project with packages from the registry. Its commands see it at a path that is empty for all other processes,
 * so peers cannot read it. Without mount namespaces, as on macOS, they can.
 */
export class UserProject {
  readonly #stored: string
  readonly #seen: string

  private constructor(folder: string) {
    this.#stored = join(folder, 'stored')
    this.#seen = hasMountNamespaces ? join(folder, 'project') : this.#stored
  }

  /** @param files They include the `package.json`. */
  static async install(folder: string, tarball: string, files: Record<string, string>): Promise<UserProject> {
    const project = new UserProject(folder)
    await mkdir(project.#seen, { recursive: true })
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(join(project.#stored, name)), { recursive: true })
      await writeFile(join(project.#stored, name), text)
    }
    await run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', tarball], {
      cwd: project.#stored,
    })
    return project
  }

  /** Runs a shell command to its end. */
  async run(command: string, env: object = {}): Promise<{ code: number; stdout: string; stderr: string }> {
    const child = this.start(command, env)
    const [stdout, stderr] = [child.stdout!, child.stderr!].map(async stream =>
      (await stream.toArray()).join(''),
    )
    const code = await new Promise<number>(resolve => child.once('close', status => resolve(status ?? -1)))
    return { code, stdout: await stdout!, stderr: await stderr! }
  }

  start(command: string, env: object = {}): ChildProcess {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(VITEST|NODE_ENV$)/.test(name))
    const path = `${join(this.#seen, 'node_modules/.bin')}${delimiter}${PATH}`
    const options = { env: { ...Object.fromEntries(inherited), PATH: path, NO_COLOR: '1', ...env } }
    const script = `cd "$2" && exec ${command}`
    const folders = ['sh', this.#stored, this.#seen]
    return hasMountNamespaces
      ? spawn('unshare', ['-rm', 'sh', '-c', `mount --bind "$1" "$2" && ${script}`, ...folders], options)
      : spawn('sh', ['-c', script, ...folders], options)
  }
}

import { execFile } from 'node:child_process'
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { linkOwnNode } from '../../../test/support/releases/own-node.ts'

const ROOT = join(import.meta.dirname, '../../..')
const TIMEOUT_MS = 900_000

async function run(cwd: string, command: string, ...args: string[]): Promise<void> {
  await promisify(execFile)(command, args, { cwd, timeout: TIMEOUT_MS, maxBuffer: 2 ** 26 })
}

/** Runs `npm pack` into a new folder. @returns the tarball */
export async function packCheckout(folder: string, root = ROOT): Promise<string> {
  await mkdir(folder)
  await run(root, 'npm', 'pack', '--pack-destination', folder)
  const [tarball] = await readdir(folder)
  return join(folder, tarball!)
}

/** Packs a commit with the dependencies and build tools of its own lock file, and installs it. @returns its `shoal` command */
export async function installCommit(folder: string, commit: string): Promise<string> {
  const clone = join(folder, 'clone')
  await run(ROOT, 'git', 'clone', '--shared', '--no-checkout', '.', clone)
  await run(clone, 'git', 'checkout', commit)
  await run(clone, 'npm', 'ci', '--ignore-scripts', '--prefer-offline', '--no-audit')
  const program = await install(join(folder, 'project'), await packCheckout(join(folder, 'packed'), clone))
  linkOwnNode(program, clone)
  return program
}

/** Installs a tarball in a new project. @returns the path of its `shoal` command */
export async function install(project: string, tarball: string): Promise<string> {
  await mkdir(project)
  await writeFile(join(project, 'package.json'), '{ "type": "module" }')
  await run(project, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', tarball)
  return join(project, 'node_modules/shoal/bin/shoal.js')
}

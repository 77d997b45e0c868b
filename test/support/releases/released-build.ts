import { execFile } from 'node:child_process'
import { readFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { z } from 'zod'
import { linkOwnNode } from './own-node.ts'
import { unpackTar } from './tar.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const PATHS = ['src', 'bin', 'scripts', 'tools', '.npmrc', 'package.json', 'package-lock.json']
const ARCHIVE_BYTES_MAX = 64 * 2 ** 20
const TIMEOUT_MS = 200_000

const run = promisify(execFile)

const lockfile = z.object({
  packages: z.record(z.string(), z.object({ integrity: z.string().optional(), dev: z.boolean().optional() })),
})

/**
 * Extracts a release from the git history. It shares this checkout's `node_modules` if its dependencies are the same, and
 * installs its own otherwise.
 * @returns the path of its `shoal` command, to run with `nodeOf`
 */
export async function releasedBuild(folder: string, commit: string): Promise<string> {
  const { stdout: archive } = await run('git', ['archive', commit, ...PATHS], {
    cwd: ROOT,
    encoding: 'buffer',
    maxBuffer: ARCHIVE_BYTES_MAX,
    timeout: TIMEOUT_MS,
  }).catch((error: unknown) => {
    const text = `a build of the release needs git and commit ${commit} of the history; in a shallow clone, run \`git fetch --unshallow\``
    throw new Error(text, { cause: error })
  })
  await unpackTar(archive, folder)
  const [then, now] = await Promise.all([packagesOf(folder), packagesOf(ROOT)])
  const isInstalled = Object.entries(then).every(
    ([path, { integrity, dev = false }]) => dev || now[path]?.integrity === integrity,
  )
  if (isInstalled) await symlink(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  else
    await run('npm', ['ci', '--omit=dev', '--ignore-scripts', '--prefer-offline'], {
      cwd: folder,
      timeout: TIMEOUT_MS,
    })
  const program = join(folder, 'bin/shoal.js')
  linkOwnNode(program, folder)
  return program
}

async function packagesOf(folder: string): Promise<z.infer<typeof lockfile>['packages']> {
  return lockfile.parse(JSON.parse(await readFile(join(folder, 'package-lock.json'), 'utf8'))).packages
}

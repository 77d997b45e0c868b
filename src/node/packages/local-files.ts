import { existsSync, readdirSync, statSync, type Dirent, type Stats } from 'node:fs'
import { glob } from 'node:fs/promises'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { ShoalError } from '../../base/index.ts'
import { folderId, localFailure } from '../files/local/local-file.ts'
import { isMeshSecret } from '../files/mesh-secrets.ts'
import { MESH_KEY_FILE } from '../../net/client.ts'
import { BUNDLES } from './config.ts'

/** One version of a file on the program's machine. */
export interface LocalFile {
  path: string
  sizeBytes: number
  isExecutable: boolean
  /** Changes whenever the content may have changed. */
  version: string
}

/** Files are listed synchronously, which is several times faster. Yield to the event loop after this many. */
const FILES_PER_TURN = 1_000
/** Type declarations and source maps: often half of a package's files. */
const NOT_RUN = /\.(d\.[cm]?ts|[cm]?[jt]s\.map)$/
const ENV_FILE = /^\.env(\.|$)|\.env$/

/** The files of an installed package, without its nested packages. @throws LOCAL_FILE */
export async function packageFiles(root: string): Promise<LocalFile[]> {
  const nested = join(root, 'node_modules')
  return await filesBelow([root], path => path === nested)
}

/**
 * Returns strings that change whenever the package does. Every program calls this for all its packages, so it stats
 * only the files that can affect a task. @throws LOCAL_FILE
 */
export async function packageVersions(root: string): Promise<string[]> {
  const versions: string[] = []
  const folders = [root]
  for (const folder of folders) {
    versions.push(folder)
    for (const entry of entriesOf(folder)) {
      const { name } = entry
      const path = folder + sep + name
      if (folder === root && name === 'node_modules') continue
      if (entry.isDirectory()) folders.push(path)
      else if (!entry.isFile()) versions.push(JSON.stringify(await filesBelow([path], () => false)))
      else versions.push(NOT_RUN.test(name) ? name : `${name} ${versionOf(statOf(path))}`)
      if (versions.length % FILES_PER_TURN === 0) await setImmediate()
    }
  }
  return versions
}

/** Expands `runtimeEnv.files` to distinct files. @throws CONFIG_INVALID, LOCAL_FILE */
export async function matchingFiles(patterns: readonly string[], cwd: string): Promise<LocalFile[]> {
  const found = new Map<string, LocalFile>()
  for (const pattern of patterns) {
    const exact = resolve(cwd, pattern)
    const paths = existsSync(exact) ? [exact] : await matches(pattern, cwd)
    const files = await filesBelow(paths, (path, name) => name.startsWith('.') || isSecret(path))
    if (files.length === 0) {
      const [option, reason] = ['runtimeEnv.files', `"${pattern}" matches no file in ${cwd}`]
      const note = 'hidden files, .env files, keys and the data of peers must be named exactly'
      throw new ShoalError('CONFIG_INVALID', { option, reason }, `${option}: ${reason} (${note})`)
    }
    for (const file of files) found.set(file.path, file)
  }
  return [...found.values()]
}

/** Those of the paths that are files now. One that is missing here is missing for tasks, too. */
export function existingFiles(paths: Iterable<string>): LocalFile[] {
  return [...paths].flatMap(path => {
    const stats = statOf(path)
    return stats?.isFile() === true ? fileOf(path, stats) : []
  })
}

async function matches(pattern: string, cwd: string): Promise<string[]> {
  const paths: string[] = []
  for await (const path of glob(pattern, { cwd })) paths.push(resolve(cwd, path))
  const secret = new Map<string, boolean>()
  const isOut = (path: string): boolean => {
    if (`${cwd}${sep}`.startsWith(`${path}${sep}`) || dirname(path) === path) return false
    if (!secret.has(path)) secret.set(path, isOut(dirname(path)) || isSecret(path))
    return secret.get(path)!
  }
  return paths.filter(path => !isOut(path))
}

/** Unlike an upload, a bundle also omits .env files, and whole folders with a mesh key, such as `secrets`. */
function isSecret(path: string): boolean {
  return isMeshSecret(path) || ENV_FILE.test(basename(path)) || existsSync(join(path, MESH_KEY_FILE))
}

/** Follows symlinks, and skips dangling and cyclic ones. */
async function filesBelow(
  paths: readonly string[],
  isSkipped: (path: string, name: string) => boolean,
): Promise<LocalFile[]> {
  const files: LocalFile[] = []
  const seen = new Set<string>()
  const pending = paths.map((path): [string, readonly string[]] => [path, []])
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const [path, above] = next
    if (seen.has(path)) continue
    if (seen.add(path).size % FILES_PER_TURN === 0) await setImmediate()
    const stats = statOf(path)
    if (stats?.isFile() === true) files.push(fileOf(path, stats))
    if (files.length > BUNDLES.filesMax) throw tooMany(paths[0]!)
    if (stats?.isDirectory() !== true) continue
    const inside = [...above, folderId(path)]
    if (above.includes(inside.at(-1)!)) continue
    const prefix = path.endsWith(sep) ? path : path + sep
    for (const { name } of entriesOf(path))
      if (!isSkipped(prefix + name, name)) pending.push([prefix + name, inside])
  }
  return files
}

function fileOf(path: string, stats: Stats): LocalFile {
  return { path, sizeBytes: stats.size, isExecutable: (stats.mode & 0o100) !== 0, version: versionOf(stats) }
}

function versionOf(stats: Stats | undefined): string {
  if (stats === undefined) return ''
  return `${stats.size} ${stats.mtimeMs} ${stats.ctimeMs} ${stats.ino}`
}

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ELOOP') return undefined
    throw localFailure(path, 'read', error)
  }
}

function entriesOf(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
  } catch (error) {
    throw localFailure(folder, 'read', error)
  }
}

function tooMany(path: string): ShoalError {
  const reason = `more than ${BUNDLES.filesMax} files cannot be sent to the peers`
  return new ShoalError(
    'LOCAL_FILE',
    { path, reason },
    `${path}: ${reason}; store data with \`shoal fs put\``,
  )
}

import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'

const ROOT = join(import.meta.dirname, '../../..')
const BUILDS = join(ROOT, 'node_modules/.cache/packages')
/** Shoal treats code below `node_modules` differently, so the package lies where npm would put it. */
const INSTALLED = 'node_modules/shoal'
/** These programs change Shoal's internals, so they must be part of its bundle. */
const TEST_PROGRAMS = {
  'test/peer-main': 'test/support/cluster/peer-main.ts',
  'test/warm-shoal-main': 'test/support/cli/warm-shoal-main.ts',
}
const INPUTS = [
  'package*.json',
  '{src,bin,scripts/package}/**/*.*',
  'test/support/{cli,cluster,package}/*.ts',
]
/** Longer than any test run, which may still use an earlier build. */
const UNUSED_MS_MAX = 12 * 3_600_000

/** Bundles the sources unless they are unchanged, and names the package in `SHOAL_PACKAGE`. */
export async function preparePackage(): Promise<void> {
  if (process.env['SHOAL_PACKAGE'] !== undefined) return
  const folder = join(BUILDS, hashOfInputs())
  if (!existsSync(folder)) await buildAtomically(folder)
  utimesSync(folder, new Date(), new Date())
  removeUnusedBuilds()
  process.env['SHOAL_PACKAGE'] = join(folder, INSTALLED)
}

function hashOfInputs(): string {
  const hash = createHash('sha256')
  for (const file of globSync(INPUTS, { cwd: ROOT }).sort())
    hash.update(file).update(readFileSync(join(ROOT, file)))
  return hash.digest('hex').slice(0, 12)
}

async function buildAtomically(folder: string): Promise<void> {
  const unfinished = `${folder}-${process.pid}`
  try {
    await writePackage(join(unfinished, INSTALLED))
    renameSync(unfinished, folder)
  } catch (error) {
    rmSync(unfinished, { recursive: true, force: true })
    // Another test run may have finished the same build first.
    if (!existsSync(folder)) throw error
  }
}

async function writePackage(folder: string): Promise<void> {
  const { bundle } = await import('../../../scripts/package/bundle.ts')
  mkdirSync(folder, { recursive: true })
  cpSync(join(ROOT, 'bin'), join(folder, 'bin'), { recursive: true })
  for (const name of ['docs', 'examples']) symlinkSync(join(ROOT, name), join(folder, name))
  // Declarations take much longer than the bundle, so the sources provide the types.
  cpSync(join(ROOT, 'src'), join(folder, 'dist'), { recursive: true })
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
  manifest.exports['.'].types = './dist/index.ts'
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  await bundle(join(folder, 'dist'), TEST_PROGRAMS)
}

function removeUnusedBuilds(): void {
  for (const name of readdirSync(BUILDS)) {
    const usedAtMs = statSync(join(BUILDS, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
    if (Date.now() - usedAtMs > UNUSED_MS_MAX) rmSync(join(BUILDS, name), { recursive: true, force: true })
  }
}

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cachedBuild } from '../../../scripts/package/cached-build.ts'

const ROOT = join(import.meta.dirname, '../../..')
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

/** Bundles the sources unless they are unchanged, and names the package in `SHOAL_PACKAGE`. */
export async function preparePackage(): Promise<void> {
  if (process.env['SHOAL_PACKAGE'] !== undefined) return
  const project = await cachedBuild(INPUTS, folder => writePackage(join(folder, INSTALLED)))
  process.env['SHOAL_PACKAGE'] = join(project, INSTALLED)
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

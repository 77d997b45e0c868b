import { existsSync } from 'node:fs'
import { cp, readFile, symlink } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { PACKAGE } from './package/tested-package.ts'

const ROOT = join(import.meta.dirname, '../..')

/** Copies an example, and installs its dependencies from those of the checkout, so that no registry is needed. */
export async function copyExample(name: string, target: string): Promise<void> {
  const filter = (path: string): boolean => basename(path) !== 'node_modules'
  await cp(join(ROOT, 'examples', name), target, { recursive: true, filter })
  const packages = new Set(await dependenciesOf(target))
  packages.delete('shoal')
  for (const each of packages) {
    const source = join(ROOT, 'node_modules', each)
    await cp(source, join(target, 'node_modules', each), { recursive: true })
    for (const dependency of await dependenciesOf(source))
      if (!existsSync(join(source, 'node_modules', dependency))) packages.add(dependency)
  }
  await symlink(PACKAGE, join(target, 'node_modules', 'shoal'))
}

async function dependenciesOf(folder: string): Promise<string[]> {
  const { dependencies = {} } = JSON.parse(await readFile(join(folder, 'package.json'), 'utf8'))
  return Object.keys(dependencies)
}

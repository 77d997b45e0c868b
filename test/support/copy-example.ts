import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, readFile, symlink, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { PACKAGE } from './package/tested-package.ts'
import { tempFolder } from './temp-folder.ts'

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

/** A temporary copy of an example, with its packages from the registry. */
export async function installedExample(name: string): ReturnType<typeof tempFolder> {
  const folder = await tempFolder(name)
  await cp(join(ROOT, 'examples', name), folder.path, { recursive: true })
  const manifest = JSON.parse(await readFile(join(folder.path, 'package.json'), 'utf8'))
  delete manifest.dependencies.shoal
  await writeFile(join(folder.path, 'package.json'), JSON.stringify(manifest))
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit']
  await promisify(execFile)('npm', ['install', ...flags], { cwd: folder.path })
  await symlink(PACKAGE, join(folder.path, 'node_modules', 'shoal'))
  return folder
}

async function dependenciesOf(folder: string): Promise<string[]> {
  const { dependencies = {} } = JSON.parse(await readFile(join(folder, 'package.json'), 'utf8'))
  return Object.keys(dependencies)
}

import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Application } from 'typedoc'
import { writeSitePages } from './site-pages.ts'

/**
 * `npm run docs`: builds the manual and the generated reference into `site`. It fails on a broken link, and on a public
 * name without a doc comment.
 */

const ROOT = join(import.meta.dirname, '../..')
const SITE = join(ROOT, 'site')

using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-site-'))

/** The API is documented from the package's declarations, so the site shows what an editor shows. */
function emitDeclarations(): { entryPoint: string; tsconfig: string } {
  const outDir = join(work.path, 'types')
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc')
  const args = [tsc, '-p', 'tsconfig.package.json', '--emitDeclarationOnly', '--outDir', outDir]
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: 'inherit' })
  symlinkSync(join(ROOT, 'node_modules'), join(work.path, 'node_modules'))
  writeFileSync(join(work.path, 'package.json'), '{ "name": "shoal", "type": "module" }')
  const entryPoint = join(outDir, 'index.d.ts')
  const tsconfig = join(work.path, 'tsconfig.json')
  const compilerOptions = { module: 'nodenext', target: 'esnext', strict: true, types: ['node'] }
  writeFileSync(tsconfig, JSON.stringify({ compilerOptions, files: [entryPoint] }))
  return { entryPoint, tsconfig }
}

const { entryPoint, tsconfig } = emitDeclarations()
const { index, documents } = await writeSitePages(work.path)
const app = await Application.bootstrapWithPlugins({
  name: 'Shoal',
  entryPoints: [entryPoint],
  tsconfig,
  readme: index,
  projectDocuments: documents,
  // Users meet many types, such as that of `mesh.fs`, that the package does not export by name.
  plugin: [fileURLToPath(import.meta.resolve('typedoc-plugin-missing-exports'))],
  placeInternalsInOwningModule: true,
  alwaysCreateEntryPointModule: true,
  excludeExternals: true,
  excludeProtected: true,
  disableSources: true,
  skipErrorChecking: true,
  sortEntryPoints: false,
  searchInComments: true,
  searchInDocuments: true,
  hideGenerator: true,
  highlightLanguages: ['ts', 'js', 'json', 'sh', 'sql', 'python', 'yaml', 'ini'],
  validation: { notDocumented: true, invalidLink: true },
})
const project = await app.convert()
if (project !== undefined) {
  app.validate(project)
  await app.generateDocs(project, SITE)
}
if (app.logger.hasErrors() || app.logger.hasWarnings()) process.exitCode = 1
else console.log(`Open ${join(SITE, 'index.html')}`)

import { mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Application, Converter, IndexEvent, ReflectionKind } from 'typedoc'
import { copyDeclarations } from '../../scripts/package/copy-declarations.ts'
import { brokenLinks } from './broken-links.ts'
import { limitToPublicApi } from './public-api.ts'
import { writeSitePages } from './site-pages.ts'
import { undocumentedNames } from './undocumented.ts'

/**
 * `npm run docs`: builds the manual and the generated reference into `site`. It fails on a broken link, and on a public
 * name without a doc comment.
 */

const ROOT = join(import.meta.dirname, '../..')
const SITE = join(ROOT, 'site')
/** What these inherit is also on the page of RDD or Mesh, and search lists it once. */
const REPEATING = new Set<string | undefined>(['Table', 'LocalDatasets', 'ShoalContext'])

using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-site-'))

/** The API is documented from the package's declarations, so the site shows what an editor shows. */
async function emitDeclarations(): Promise<{ entryPoint: string; tsconfig: string }> {
  const outDir = join(work.path, 'types')
  await copyDeclarations(outDir)
  symlinkSync(join(ROOT, 'node_modules'), join(work.path, 'node_modules'))
  writeFileSync(join(work.path, 'package.json'), '{ "name": "shoal", "type": "module" }')
  const entryPoint = join(outDir, 'index.d.ts')
  const tsconfig = join(work.path, 'tsconfig.json')
  const compilerOptions = { module: 'nodenext', target: 'esnext', strict: true, types: ['node'] }
  writeFileSync(tsconfig, JSON.stringify({ compilerOptions, files: [entryPoint] }))
  return { entryPoint, tsconfig }
}

const { entryPoint, tsconfig } = await emitDeclarations()
const { index, documents } = await writeSitePages(work.path)
const app = await Application.bootstrapWithPlugins({
  options: join(import.meta.dirname, 'typedoc.jsonc'),
  entryPoints: [entryPoint],
  tsconfig,
  readme: index,
  projectDocuments: documents,
})
limitToPublicApi(app)
app.converter.on(Converter.EVENT_CREATE_DECLARATION, (_, reflection) => {
  if (reflection.kindOf(ReflectionKind.Module)) reflection.name = 'API'
})
app.renderer.on(IndexEvent.PREPARE_INDEX, index => {
  for (const [at, { flags, parent }] of [...index.searchResults.entries()].toReversed())
    if (parent?.name === 'ErrorDetails' || (flags.isInherited && REPEATING.has(parent?.name)))
      index.removeResult(at)
})
const project = await app.convert()
if (project !== undefined) {
  app.validate(project)
  for (const name of undocumentedNames(project)) app.logger.error(`${name} has no doc comment`)
  await app.generateDocs(project, SITE)
  for (const link of brokenLinks(SITE)) app.logger.error(`broken link: ${link}`)
}
if (app.logger.hasErrors() || app.logger.hasWarnings()) process.exitCode = 1
else console.log(`Open ${join(SITE, 'index.html')}`)

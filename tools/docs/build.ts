import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Application, TypeDocReader } from 'typedoc'
import { brokenLinks } from './broken-links.ts'
import { searchHeadings } from './heading-search.ts'
import { writeSitePages } from './site-pages.ts'

/** `npm run docs`: builds the manual's pages into `site`. It fails on a broken link. */

const SITE = join(import.meta.dirname, '../../site')

using work = mkdtempDisposableSync(join(tmpdir(), 'shoal-site-'))
const { index, documents } = await writeSitePages(work.path)
// The site compiles nothing, and TypeDoc's older compiler would refuse the target in tsconfig.json.
const app = await Application.bootstrap(
  {
    options: join(import.meta.dirname, 'site.jsonc'),
    readme: index,
    projectDocuments: documents,
  },
  [new TypeDocReader()],
)
searchHeadings(app)
const project = await app.convert()
if (project !== undefined) {
  app.validate(project)
  await app.generateDocs(project, SITE)
  for (const link of brokenLinks(SITE)) app.logger.error(`broken link: ${link}`)
}
if (app.logger.hasErrors() || app.logger.hasWarnings()) process.exitCode = 1
else console.log(`Open ${join(SITE, 'index.html')}`)

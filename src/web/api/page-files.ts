import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { extname } from 'node:path'
import { moduleBeside } from '../../base/process/module-url.ts'
import { editorLibraries } from './page-libraries.ts'

export interface PageFile {
  type: string
  text: string
  etag: string
}

/** The static assets of the web UI. */
export interface PageFiles {
  html: string
  /** The content security policy for `html`. */
  policy: string
  /** URL path → file. This is an allowlist: no other file on disk is served. */
  files: ReadonlyMap<string, PageFile>
}

/** `src` of a checkout, `dist` of the package. */
const ROOT = new URL('../../', import.meta.url)
const MAIN = moduleBeside(import.meta.url, '../page/main')
/** The page imports it when it is first shown. */
const SQL_VIEW = moduleBeside(import.meta.url, '../page/sql/sql-view')
const STYLES = ['base', 'frames', 'views', 'jobs', 'files', 'drawings', 'query', 'sql'].map(
  name => new URL(`web/page/styles/${name}.css`, ROOT),
)
const ICON = new URL('web/page/styles/icon.svg', ROOT)
const LIBRARIES = { preact: '/page/preact.js', 'preact/hooks': '/page/preact-hooks.js' }
const TYPES: Partial<Record<string, string>> = { '.css': 'text/css', '.svg': 'image/svg+xml' }

/** Reads the page's main module with all that it imports. A checkout has them as TypeScript, the package as JavaScript. */
export async function readPageFiles(): Promise<PageFiles> {
  const files = new Map<string, PageFile>()
  const imports: Record<string, string> = { ...LIBRARIES }
  await addModules(files, MAIN)
  for (const [name, address] of Object.entries(LIBRARIES))
    files.set(address, await pageFile(new URL(import.meta.resolve(name))))
  const preloaded = [...files.keys()]
  await addModules(files, SQL_VIEW)
  for (const [name, url] of await editorLibraries()) {
    imports[name] = `/page/lib/${name}.js`
    files.set(imports[name], await pageFile(url))
  }
  const importMap = JSON.stringify({ imports })
  for (const url of [...STYLES, ICON]) files.set(addressOf(url), await pageFile(url))
  const policy = [
    "default-src 'none'",
    `script-src 'self' 'sha256-${hashOf(importMap)}'`,
    "style-src 'self'",
    // Chromium sets style attributes itself when a selection in the editor is replaced.
    "style-src-attr 'unsafe-inline'",
    "img-src 'self'",
    // Peers may join after the page loads, so their origins cannot be listed. Only their health check is allowed.
    "connect-src 'self' http://*:*/healthz https://*:*/healthz",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')
  return { html: htmlOf(importMap, preloaded), policy, files }
}

/** Adds a module, and all that it imports by a relative path. */
async function addModules(files: Map<string, PageFile>, url: URL): Promise<void> {
  if (files.has(addressOf(url))) return
  const file = await pageFile(url)
  files.set(addressOf(url), file)
  for (const [, path = ''] of file.text.matchAll(/ from ['"](\.[^'"]+)['"]/g))
    await addModules(files, new URL(path, url))
}

async function pageFile(url: URL): Promise<PageFile> {
  const source = await readFile(url, 'utf8')
  const extension = extname(url.pathname)
  const text = extension === '.ts' ? stripTypeScriptTypes(source) : source
  return { type: `${TYPES[extension] ?? 'text/javascript'}; charset=utf-8`, text, etag: `"${hashOf(text)}"` }
}

/** Preloads the modules that every view needs, to avoid a request waterfall. */
function htmlOf(importMap: string, modules: readonly string[]): string {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Shoal</title>
<link rel="icon" href="${addressOf(ICON)}">
${STYLES.map(url => `<link rel="stylesheet" href="${addressOf(url)}">`).join('\n')}
<script type="importmap">${importMap}</script>
${modules.map(address => `<link rel="modulepreload" href="${address}">`).join('\n')}
<script type="module" src="${addressOf(MAIN)}"></script>
<body>
<noscript>This page needs JavaScript. <code>shoal status</code> says the same in a terminal.</noscript>
`
}

function addressOf({ href }: URL): string {
  return `/page/${href.slice(ROOT.href.length)}`
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}

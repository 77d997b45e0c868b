import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** The links and pictures of the built site whose file or anchor does not exist. Links to other sites are not followed. */
export function brokenLinks(site: string): string[] {
  const pages = new Map(
    globSync('**/*.html', { cwd: site }).map(name => [
      join(site, name),
      readFileSync(join(site, name), 'utf8'),
    ]),
  )
  const anchors = new Map(pages.entries().map(([file, html]) => [file, attributes(html, 'id')]))
  const broken: string[] = []
  for (const [file, html] of pages) {
    for (const link of attributes(html, '(?:href|src)')) {
      const url = new URL(link, pathToFileURL(file))
      if (url.protocol !== 'file:') continue
      const target = fileURLToPath(url)
      const anchor = decodeURIComponent(url.hash.slice(1))
      if (!existsSync(target) || (anchor !== '' && anchors.get(target)?.has(anchor) === false))
        broken.push(`${file} links to ${link}`)
    }
  }
  return broken
}

function attributes(html: string, name: string): Set<string> {
  return new Set(html.matchAll(new RegExp(`<[^<>]* ${name}="([^"]*)"`, 'g')).map(([, value = '']) => value))
}

import { existsSync } from 'node:fs'
import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { referencePages } from '../../scripts/docs/reference/pages.ts'

/**
 * Prepares the Markdown for TypeDoc, which takes titles and navigation from front matter. The pages in the repository have
 * none, so copies get it here. A page's place in the navigation is that of the first link to it, starting at the index.
 */

const ROOT = join(import.meta.dirname, '../..')
const INDEX = 'docs/README.md'
const REFERENCE = 'docs/reference/README.md'
const LINK = /(!?)\[([^\]]*)\]\((?!https?:|#)([^)#\s]+)[^)\s]*\)/g
/** The folders that become sections of the navigation. */
const SECTIONS = new Map([
  ['docs/guides', 'Guides'],
  ['docs/concepts', 'Concepts'],
  ['docs/reference', 'Reference'],
  ['docs/internals', 'Internals'],
  ['docs/decisions', 'Decisions'],
  ['examples', 'Examples'],
])

export interface SitePages {
  /** The file of the front page. */
  index: string
  /** The files at the top of the navigation, in order. */
  documents: string[]
}

/** Writes every page that the index leads to, and the generated reference, below `folder`. */
export async function writeSitePages(folder: string): Promise<SitePages> {
  const pages = await reachablePages(folder)
  for (const [name, text] of await referencePages()) pages.set(join(dirname(REFERENCE), name), text)

  const children = new Map<string, string[]>()
  for (const [section, title] of SECTIONS) {
    const front = join(section, 'README.md')
    const members = [...pages.keys()].filter(page => page.startsWith(`${section}/`) && page !== front)
    const list = members.map(page => `* [${titleOf(page, pages)}](${relative(section, page)})`).join('\n')
    const written = pages.get(front)
    if (written === undefined) pages.set(front, `# ${title}\n\n${list}\n`)
    else if (front === REFERENCE) pages.set(front, `${written}\n## Pages\n\n* {@link API}\n${list}\n`)
    children.set(front, members)
  }

  for (const [page, text] of pages) {
    const below = (children.get(page) ?? []).map(child => relative(dirname(page), child))
    const frontMatter = `title: ${JSON.stringify(titleOf(page, pages))}\nchildren: ${JSON.stringify(below)}`
    await mkdir(dirname(join(folder, page)), { recursive: true })
    await writeFile(join(folder, page), page === INDEX ? text : `---\n${frontMatter}\n---\n${text}`)
  }

  const nested = new Set([INDEX, ...children.keys(), ...children.values().flatMap(members => members)])
  const single = [...pages.keys()].filter(page => !nested.has(page))
  const [manual, project] = [true, false].map(inDocs => single.filter(page => page.startsWith('docs/') === inDocs))
  const documents = [...manual!, ...children.keys(), ...project!].map(page => join(folder, page))
  return { index: join(folder, INDEX), documents }
}

/** Also copies their pictures. The site has no source files, so a link to one becomes plain text. */
async function reachablePages(folder: string): Promise<Map<string, string>> {
  const pages = new Map<string, string>()
  const pending = new Set([INDEX])
  for (const page of pending) {
    const pictures: string[] = []
    const text = await readFile(join(ROOT, page), 'utf8')
    const linked = text.replace(LINK, (link, picture: string, label: string, path: string) => {
      const target = join(dirname(page), path)
      if (!existsSync(join(ROOT, target))) throw new Error(`${page} links to ${path}, which does not exist`)
      if (picture !== '') pictures.push(target)
      else if (target.endsWith('.md') && !target.startsWith('test/')) pending.add(target)
      else return label
      return link
    })
    pages.set(page, linked)
    for (const picture of pictures) {
      await mkdir(dirname(join(folder, picture)), { recursive: true })
      await copyFile(join(ROOT, picture), join(folder, picture))
    }
  }
  return pages
}

function titleOf(page: string, pages: ReadonlyMap<string, string>): string {
  return /^# (.+)/.exec(pages.get(page) ?? '')?.[1]?.replaceAll('`', '') ?? basename(page)
}

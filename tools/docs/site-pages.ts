import { existsSync } from 'node:fs'
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { referencePages } from '../../scripts/docs/reference/pages.ts'

/**
 * Prepares the Markdown for TypeDoc, which takes titles and navigation from front matter. The pages in the repository have
 * none, so copies get it here. A page's place in the navigation is that of the first link to it, starting at the index.
 */

const ROOT = join(import.meta.dirname, '../..')
const INDEX = 'docs/README.md'
const REFERENCE = 'docs/reference'
const LINK = /(!?)\[([^\]]*)\]\((?!https?:|#)([^)#\s]+)[^)\s]*\)/g
/** The folders that become sections of the navigation, with the title of a front page that is not written. */
const SECTIONS = new Map([
  ['docs/guides', 'Guides'],
  ['docs/concepts', 'Concepts'],
  [REFERENCE, 'Reference'],
  ['docs/internals', 'Internals'],
  ['docs/decisions', 'Decisions'],
  ['examples', 'Examples'],
])
/** Search finds whole pages, so each command and error code gets one. */
const SPLIT = new Set(['commands.md', 'errors.md'])

interface Page {
  /** Relative to the root of the repository. */
  path: string
  text: string
  children: Page[]
}

/** The files that TypeDoc is given. */
export interface SitePages {
  /** The front page. */
  index: string
  /** The top of the navigation, in order. */
  documents: string[]
}

/** Writes every page that the index leads to, and the generated reference, below `folder`. */
export async function writeSitePages(folder: string): Promise<SitePages> {
  const [index, ...pages] = await reachablePages(folder)
  for (const [name, text] of await referencePages()) {
    const page = { path: join(REFERENCE, name), text, children: [] }
    pages.push(SPLIT.has(name) ? split(page) : page)
  }
  const top = [
    ...pages.filter(({ path }) => dirname(path) === 'docs'),
    ...SECTIONS.entries().map(([section, title]) => sectionOf(section, title, pages)),
    ...pages.filter(({ path }) => dirname(path) === '.'),
  ]
  await writeFile(join(folder, INDEX), index?.text ?? '')
  for (const page of top) await write(page, folder)
  return { index: join(folder, INDEX), documents: top.map(({ path }) => join(folder, path)) }
}

/** Also copies their pictures. The site has no source files, so a link to one becomes plain text. */
async function reachablePages(folder: string): Promise<Page[]> {
  const pages: Page[] = []
  const pending = new Set([INDEX])
  const pictures = new Set<string>()
  for (const path of pending) {
    const written = await readFile(join(ROOT, path), 'utf8')
    const text = written.replace(LINK, (link, picture: string, label: string, href: string) => {
      const target = join(dirname(path), href)
      if (!existsSync(join(ROOT, target))) throw new Error(`${path} links to ${href}, which does not exist`)
      if (picture !== '') pictures.add(target)
      else if (target.endsWith('.md') && !target.startsWith('test/')) pending.add(target)
      else return label
      return link
    })
    pages.push({ path, text, children: [] })
  }
  for (const picture of pictures) await cp(join(ROOT, picture), join(folder, picture))
  return pages
}

function sectionOf(section: string, title: string, pages: readonly Page[]): Page {
  const path = join(section, 'README.md')
  const children = pages.filter(page => page.path.startsWith(`${section}/`) && page.path !== path)
  const list = children.map(child => itemOf(child, section)).join('')
  const written = pages.find(page => page.path === path)?.text
  if (section === REFERENCE) return { path, children, text: `${written}\n## Pages\n\n* {@link API}\n${list}` }
  return { path, children, text: written ?? `# ${title}\n\n${list}` }
}

/** Moves each section whose heading is code to a page of its own, and leaves a link. */
function split({ path, text }: Page): Page {
  const children: Page[] = []
  const parts = text.split(/^(?=#{2,} )/m).map(part => {
    if (!/^#+ `/.test(part)) return `\n${part}`
    const child = {
      path: path.replace('.md', `/${children.length}.md`),
      text: part.replace(/^#+/, '#'),
      children: [],
    }
    children.push(child)
    return itemOf(child, dirname(path))
  })
  return { path, text: parts.join('').trimStart(), children }
}

async function write(page: Page, folder: string): Promise<void> {
  const children = page.children.map(({ path }) => relative(dirname(page.path), path))
  const frontMatter = `title: ${JSON.stringify(titleOf(page))}\nchildren: ${JSON.stringify(children)}`
  // TypeDoc leaves code out of the table of contents.
  const text = page.text.replace(/^#+ .*`.*$/gm, heading => heading.replaceAll('`', ''))
  await mkdir(dirname(join(folder, page.path)), { recursive: true })
  await writeFile(join(folder, page.path), `---\n${frontMatter}\n---\n${text}`)
  for (const child of page.children) await write(child, folder)
}

function itemOf(page: Page, from: string): string {
  return `* [${titleOf(page)}](${relative(from, page.path)})\n`
}

/** A command's title omits `shoal`, because search ranks first the titles that begin with the query. */
function titleOf({ path, text }: Page): string {
  return /^# (?:`shoal )?(.+)/.exec(text)?.[1]?.replaceAll('`', '') ?? basename(path)
}

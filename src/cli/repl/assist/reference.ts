import { readdirSync, readFileSync } from 'node:fs'
import { orUndefined } from '../../../base/fallbacks.ts'

/** The pages that `npm run reference` generates from the doc comments. The package has them too. */
const PAGES = new URL('../../../../docs/reference/api/', import.meta.url)

/** A class, type or function of the reference, or one of their members. */
export interface Entry {
  /** Such as `DataFrame.sample`. */
  title: string
  markdown: string
  /** The type that a call returns, that a property has, or that an alias stands for, as it is written. */
  result: string
  isCallable: boolean
  /** The inherited ones too. */
  members: Map<string, Entry>
}

let entries: ReadonlyMap<string, Entry> | undefined

/** The classes, types and functions by name. It is empty if somebody has removed the pages from the package. */
export function reference(): ReadonlyMap<string, Entry> {
  return (entries ??= entriesOf(orUndefined(readPages) ?? ''))
}

function readPages(): string {
  return readdirSync(PAGES)
    .map(name => readFileSync(new URL(name, PAGES), 'utf8').replace(/^[^]*?(?=^## )/m, ''))
    .join('\n')
    .replaceAll('\r\n', '\n')
}

function entriesOf(pages: string): Map<string, Entry> {
  const all = new Map<string, Entry>()
  for (const section of pages.split(/^## /m).slice(1)) {
    const [head = '', ...members] = section.split(/^### /m)
    const entry = sectionEntry(head)
    // An item of a list, such as "* `limit?: number`", with the indented lines after it.
    for (const [item, name = '', declared = ''] of head.matchAll(/^\* `(\w+)([^`]*)`.*(?:\n+ +.+)*/gm))
      entry.members.set(name, entryOf(`${entry.title}.${name}`, item, declared))
    for (const member of members.map(sectionEntry))
      entry.members.set(member.title.slice(entry.title.length + 1), member)
    all.set(entry.title, entry)
  }
  for (const entry of all.values()) inherit(entry, all)
  return all
}

function inherit({ markdown, members }: Entry, all: ReadonlyMap<string, Entry>): void {
  // **As in [`Owner`](…):** `first`, `second`
  for (const [, owner = '', names = ''] of markdown.matchAll(/^\*\*As in \[`(\w+)`.*?:\*\* (.*)/gm))
    for (const [, name = ''] of names.matchAll(/`(\w+)`/g)) {
      const member = all.get(owner)?.members.get(name)
      if (member !== undefined) members.set(name, member)
    }
}

/** A section has its name in the heading, and then its declaration in a block of code. */
function sectionEntry(section: string): Entry {
  const [, title = '', markdown = ''] = /`(.*)`\n+([^]*)/.exec(section) ?? []
  return entryOf(title, markdown.trim(), /^```ts\n([^]*?)\n```/.exec(markdown)?.[1] ?? '')
}

/** The result follows the first `:` or `=` outside brackets, as in `take(n: number): Promise<T[]>`. Of several overloads, the first counts. */
function entryOf(title: string, markdown: string, declaration: string): Entry {
  let depth = 0
  let isCallable = false
  for (const { 0: token, index } of declaration.matchAll(/=>|[<([{}\])>:=]/g)) {
    if (depth === 0 && (token === ':' || token === '=')) {
      const [result = ''] = declaration.slice(index + 1).split('\n', 1)
      return { title, markdown, result: result.trim(), isCallable, members: new Map() }
    }
    isCallable ||= depth === 0 && token === '('
    if ('<([{'.includes(token)) depth++
    else if ('}])>'.includes(token)) depth--
  }
  return { title, markdown, result: '', isCallable, members: new Map() }
}

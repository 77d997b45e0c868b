import type { SchemaTree } from 'hyparquet'
import { selectionAt, type FieldSelection, type Selection } from '../../../../rows/selection.ts'
import type { StoredName } from './stored-names.ts'
import { isMapLike } from './hyparquet-internals.ts'
import { listItem } from './list-item.ts'

/**
 * The fields of structs that a job does not read, so that their chunks need not be fetched. Maps and variants stay whole.
 * @param storedName For the files of a Delta table, whose fields may have other names.
 */
export function unreadFields(
  root: SchemaTree,
  selection: FieldSelection,
  storedName: StoredName = path => path.at(-1),
): Set<SchemaTree> {
  const unread = new Set<SchemaTree>()

  /** @returns the selected children */
  function selectFields({ children }: SchemaTree, wanted: FieldSelection, path: string[]): SchemaTree[] {
    const names = children.map(({ element }) => element.name)
    const byStoredName = Map.groupBy(wanted.fields, field => storedName([...path, field], names))
    const selected = children.filter(({ element }) => byStoredName.has(element.name))
    for (const child of selected) {
      const [field, ...otherSpellings] = byStoredName.get(child.element.name)!
      if (otherSpellings.length === 0) select(child, selectionAt(wanted, field!), [...path, field!])
    }
    return selected
  }

  function select(tree: SchemaTree, wanted: Selection | undefined, path: string[]): void {
    if (tree.element.repetition_type !== 'REPEATED') selectValue(tree, wanted, path)
    else if (wanted && 'items' in wanted) selectValue(tree, wanted.items, [...path, 'element'])
  }

  function selectValue(tree: SchemaTree, wanted: Selection | undefined, path: string[]): void {
    if (wanted === undefined) return
    const item = listItem(tree)
    if (item !== undefined) {
      if ('items' in wanted) selectValue(item, wanted.items, [...path, 'element'])
    } else if (isStruct(tree) && 'fields' in wanted) {
      const selected = selectFields(tree, wanted, path)
      // Only the levels of some field show where the struct is null, and how long its list is.
      if (selected.length === 0) selected.push(cheapestField(tree))
      for (const child of tree.children) if (!selected.includes(child)) unread.add(child)
    }
  }

  selectFields(root, selection, [])
  return unread
}

function isStruct(tree: SchemaTree): boolean {
  return tree.children.length > 0 && !isMapLike(tree) && tree.element.logical_type?.type !== 'VARIANT'
}

function cheapestField({ children }: SchemaTree): SchemaTree {
  const leaves = children.filter(child => child.children.length === 0)
  return leaves.find(({ element }) => element.type !== 'BYTE_ARRAY') ?? leaves[0] ?? children[0]!
}

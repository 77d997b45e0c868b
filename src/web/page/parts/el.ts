import { h, isValidElement, type JSX, type VNode } from 'preact'

export type Child =
  | VNode<object>
  | JSX.Element
  | string
  | number
  | boolean
  | null
  | undefined
  | readonly Child[]

type Tag = keyof JSX.IntrinsicElements
type TagOf<Selector> = (Selector extends `${infer Name}.${string}` ? Name : Selector) & Tag

/**
 * An element: `el('td.num', 17)`, `el('a', { href }, name)`. The compiler checks tags and attributes, which it cannot in templates.
 * Strings always become text, whatever is in them.
 */
export function el<Selector extends string>(
  selector: Selector,
  first?: JSX.IntrinsicElements[TagOf<Selector>] | Child,
  ...children: Child[]
): JSX.Element
export function el(selector: string, first?: object | Child, ...children: Child[]): JSX.Element {
  const [tag = '', ...names] = selector.split('.')
  const isAttributes =
    typeof first === 'object' && first !== null && !Array.isArray(first) && !isValidElement(first)
  if (isAttributes && 'class' in first && typeof first.class === 'string') names.push(first.class)
  const attributes = { ...(isAttributes && first), class: names.join(' ') || undefined }
  return isAttributes ? h(tag, attributes, ...children) : h(tag, attributes, first, ...children)
}

/** Joins the class names that apply. */
export function classes(...names: (string | false | undefined)[]): string {
  return names.filter(Boolean).join(' ')
}

/** The class that gives an element the colour of a stage as `--stage`. There are six colours. */
export function stageColor(stage: number): string {
  return `stage-${stage % 6}`
}

export function percent(share: number): string {
  return `${(100 * share).toFixed(2)}%`
}

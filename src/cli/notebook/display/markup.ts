import { SHOW, type Bundle, type Showable } from './showable.ts'

/** Trusted HTML or SVG. All other interpolated values are escaped, so row data cannot inject markup. */
export class Markup implements Showable {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  [SHOW](): Bundle {
    return { 'text/html': this.text, 'text/plain': this.text }
  }
}

/** Without these classes, MathJax renders text between two dollar signs as a formula. */
export const NO_FORMULAS = 'tex2jax_ignore mathjax_ignore'

/**
 * HTML to show: html`<b>${name}</b>`. Values are escaped unless `html` has made them, and arrays are joined.
 * Called with a string, it takes that as it is.
 */
export function html(parts: TemplateStringsArray | string, ...values: unknown[]): Markup {
  return new Markup(
    typeof parts === 'string'
      ? parts
      : String.raw({ raw: parts.map((part, i) => part ?? parts.raw[i]) }, ...values.map(inserted)),
  )
}

export function element(
  name: string,
  attributes: Record<string, string | number>,
  ...children: unknown[]
): Markup {
  const pairs = Object.entries(attributes).map(([key, value]) => ` ${key}="${inserted(value)}"`)
  const start = `<${name}${pairs.join('')}>`
  return new Markup(name === 'img' ? start : `${start}${inserted(children)}</${name}>`)
}

/** Text whose columns must stay aligned: it scrolls, where plain text would wrap. */
export function preBox(text: string): Markup {
  return element('pre', { style: 'white-space:pre;overflow:auto;max-height:40em;margin:0' }, text)
}

export function preformatted(text: string): Showable {
  return { [SHOW]: () => ({ 'text/plain': text, 'text/html': preBox(text).text }) }
}

export function remark(text: string): Markup {
  return element('p', {}, element('em', {}, text))
}

function inserted(value: unknown): string {
  if (value instanceof Markup) return value.text
  if (Array.isArray(value)) return value.map(inserted).join('')
  return String(value)
    .replaceAll(/[&<>"']/g, char => `&#${char.charCodeAt(0)};`)
    // An SVG with a control character in it is not drawn at all.
    .replaceAll(/[^\P{Cc}\t\n\r]/gu, '\ufffd')
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** The text of the first element with this name, or an empty text. The elements that are read have no attributes. */
export function readElement(xml: string, name: string): string {
  const [, text = ''] = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml) ?? [];
  return text.replaceAll(/&(?:(amp|lt|gt|quot|apos)|#(\d{1,6}|x[\da-fA-F]{1,5}));/g, (_, entity = '', code = '') =>
    code === '' ? (ENTITIES[entity] ?? '') : String.fromCodePoint(Number(`0${code}`)),
  );
}

/** The content of every element with this name. */
export function readElements(xml: string, name: string): string[] {
  return xml
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => rest.split(`</${name}>`, 1)[0] ?? '');
}

export function renderElement(name: string, text: string): string {
  return `<${name}>${text.replaceAll(/[&<>\r\n]/g, (character) => `&#${character.charCodeAt(0)};`)}</${name}>`;
}

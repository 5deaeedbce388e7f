// Writes docs/json-fields.md from the type that each command returns. `--check` only compares and exits 1 on a
// difference. The compiler's API is not stable, so an update of TypeScript may need a change here.
import fs from 'node:fs';
import path from 'node:path';
import { API, SignatureKind, TypeFlags } from 'typescript/sync';
import { root, writeOrCheck } from './manifest.mjs';

const api = new API({ cwd: root });
const [{ program, checker }] = api.createSnapshot({ openProjects: [path.join(root, 'tsconfig.json')] }).getProjects();

const code = (text) => `\`${text}\``;
const link = (command) => `[${command}](#${command.replace(' ', '-')})`;
const alternatives = (type) => (type.isUnionType() ? type.getTypes() : [type]);
const typeOfField = (type, name) => checker.getTypeOfSymbol(checker.getPropertyOfType(type, name));
const isObject = (type) => (type.isIntersectionType() ? type.getTypes().every(isObject) : type.isObjectType());
const isList = (type) => isObject(type) && (checker.isArrayLikeType(type) || type.getSymbol()?.name === 'Iterable');

/** The forms that the `data` of a command's answer can have. */
function readForms(file) {
  const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)));
  const command = checker.getDeclaredTypeOfSymbol(exported.find(({ name }) => name === 'default'));
  const [execute] = checker.getSignaturesOfType(typeOfField(command, 'execute'), SignatureKind.Call);
  const [answer] = checker.getTypeArguments(checker.getReturnTypeOfSignature(execute));
  const size = (type) => checker.getPropertiesOfType(type).length;
  return alternatives(typeOfField(answer, 'data'))
    .filter(isObject)
    .toSorted((a, b) => size(b) - size(a));
}

/** Fields that src/cli/render/doctor.ts removes before the result is printed. */
const NOT_PRINTED = { DoctorCheck: ['fixCommand', 'hasFurtherSteps', 'isUnknown', 'cause'] };

/** The fields of alternative object types. A field that only some of them have is optional. */
function readFields(objects) {
  const symbols = objects.flatMap((type) =>
    checker.getPropertiesOfType(type).filter(({ name }) => !NOT_PRINTED[type.getSymbol()?.name]?.includes(name)),
  );
  return [...new Set(symbols.map(({ name }) => name))].map((name) => {
    const found = symbols.filter((symbol) => symbol.name === name);
    let types = found.flatMap((symbol) => alternatives(checker.getTypeOfSymbol(symbol)));
    const isOptional = found.length < objects.length || types.some(({ flags }) => flags & TypeFlags.Undefined);
    const isNullable = types.some(({ flags }) => flags & TypeFlags.Null);
    for (; types.some(isList); name += '[]')
      types = types.flatMap((type) => (isList(type) ? alternatives(checker.getTypeArguments(type)[0]) : type));
    const isOpen = types.some(({ flags }) => flags & TypeFlags.String);
    const literals = types.filter((type) => !isOpen && type.isStringLiteralType()).map(({ value }) => value);
    const values = [...new Set(literals)].toSorted();
    // A longer list is a catalogue, such as that of the refusals, and has a page of its own.
    const notes = [...(values.length > 16 ? [] : values.map((value) => `"${value}"`)), ...(isNullable ? ['null'] : [])];
    const text = `${code(name)}${isOptional ? '?' : ''}${notes.length > 0 ? ` (${notes.join(', ')})` : ''}`;
    return { name, text, objects: [...new Set(types.filter(isObject))] };
  });
}

/** Where each type was first listed. */
const listed = new Map();

function renderRows(command, place, objects) {
  const fields = readFields(objects);
  if (fields.length === 0) return [];
  const key = objects.map(({ id }) => id).join();
  const isSmall = fields.length <= 4 && fields.every((field) => field.objects.length === 0);
  if (!listed.has(key)) listed.set(key, `${code(place)} of ${link(command)}`);
  else if (place !== 'data' && !isSmall) return [`| ${code(place)} | the same as ${listed.get(key)} |`];
  const prefix = place === 'data' ? '' : `${place}.`;
  return [
    `| ${code(place)} | ${fields.map(({ text }) => text).join(', ')} |`,
    ...fields.flatMap((field) => renderRows(command, prefix + field.name, field.objects)),
  ];
}

const folder = path.join(root, 'src/commands');
const files = fs.readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.ts'));
const commands = new Map(files.map((file) => [file.replace(/(\/index)?\.ts$/, '').replace('/', ' '), file]));
// A shared type is listed under the first command that returns it, so the main commands are read first.
const FIRST = [
  'inspect member',
  'recover pick',
  'recover plan',
  'snapshot verify',
  'upgrade run',
  'lab status',
  'doctor host',
];
const sections = [...new Set([...FIRST, ...[...commands.keys()].toSorted()])].flatMap((command) => {
  const tables = readForms(path.join(folder, commands.get(command))).map((form) =>
    ['| object | fields |', '|---|---|', ...renderRows(command, 'data', [form])].join('\n'),
  );
  return tables.length === 0 ? [] : `## ${command}\n\n${tables.join('\n\nThe result can also have this form:\n\n')}\n`;
});
api.close();

const introduction = `<!-- Generated by npm run docs; do not edit. -->

# JSON fields

This page lists the fields in the \`data\` of each command, and [JSON output](json.md) explains them. \`[]\` marks a list, and
\`?\` a field that may be left out. Parentheses show the fixed values of a field, and whether it can be null.
`;
writeOrCheck(new Map([['docs/json-fields.md', [introduction, ...sections.toSorted()].join('\n')]]), [], 'json-fields');

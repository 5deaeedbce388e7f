// The licence notices that have to come with other people's code: that of bundled packages, native modules and Node.
import fs from 'node:fs';
import path from 'node:path';

const read = (...parts) => fs.readFileSync(path.join(...parts), 'utf8');
const standardText = (id) => read(import.meta.dirname, 'licences', `${id}.txt`);

/** The first comment of a source file that states a copyright, without its slashes. */
function readCopyrightComment(directory, file) {
  const comment = /^\/\/ Copyright.*\n(?:\/\/.*\n)*/m.exec(read(directory, file))?.[0];
  if (comment === undefined) throw new Error(`${path.join(directory, file)} no longer states a copyright`);
  return comment.replaceAll(/^\/\/ ?/gm, '');
}

const byAmazon = () => ['Copyright Amazon.com, Inc. or its affiliates.', standardText('Apache-2.0')];

const LIBLMDB = 'dependencies/lmdb/libraries/liblmdb';

/**
 * What the licence files at the top of a package leave out. Review the entry of a native module when you update it,
 * because nothing declares what was compiled into it.
 */
const ADDITIONS = {
  '@aws-sdk/credential-provider-http': byAmazon,
  '@aws-sdk/credential-provider-login': byAmazon,
  '@aws-sdk/nested-clients': byAmazon,
  '@bufbuild/protobuf': (directory) => [
    readCopyrightComment(directory, 'dist/esm/index.js'),
    readCopyrightComment(directory, 'dist/esm/wire/varint.js'),
    standardText('Apache-2.0'),
  ],
  'weak-lru-cache': () => ['Copyright (c) Kris Zyp', standardText('MIT')],
  lmdb: (directory) => [
    readCopyrightComment(directory, 'src/env.cpp'),
    'Its native module contains LMDB:',
    read(directory, LIBLMDB, 'COPYRIGHT'),
    read(directory, LIBLMDB, 'LICENSE'),
    'It also contains the LZ4 library:',
    read(directory, 'dependencies/lz4/lib/LICENSE'),
  ],
  '@node-rs/crc32': () => [
    'Its native module contains napi-rs, and mimalloc with its binding for Rust:',
    [
      'Copyright (c) 2020 LongYinan',
      'Copyright (c) 2018 GitHub',
      'Copyright (c) 2018-2025 Microsoft Corporation, Daan Leijen',
      'Copyright 2019 Octavian Oncescu',
    ].join('\n'),
    standardText('MIT'),
    "It also contains Rust's standard library and the crates crc32c and crc32fast, which offer this licence:",
    standardText('Apache-2.0'),
  ],
};

/** The directories of the packages that the inputs of a bundle belong to. */
export function bundledPackages(inputs) {
  const packages = Object.keys(inputs).map((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0]);
  return [...new Set(packages.filter(Boolean))].sort();
}

/** @throws If the package comes without a text. The name of a licence is not a notice. */
export function readPackageNotice(directory) {
  const { name, version } = JSON.parse(read(directory, 'package.json'));
  const files = fs.readdirSync(directory).filter((entry) => /^(licen[cs]e|copying|copyright|notice)/i.test(entry));
  const texts = [...files.sort().map((file) => read(directory, file)), ...(ADDITIONS[name]?.(directory) ?? [])];
  if (texts.length === 0) throw new Error(`${name} has no licence text. Add it to ADDITIONS in scripts/notices.mjs`);
  return [`${name} ${version}`, ...texts.map((text) => text.trimEnd())].join('\n\n');
}

/** The licence of a Node, which includes those of its libraries, or undefined if it was installed without it. */
export function findNodeLicence(program) {
  const prefix = path.resolve(fs.realpathSync(program), '../..');
  // The npm package `node` takes its program from the one package that it installs below itself.
  const below = path.join(prefix, 'node_modules');
  const nested = fs.existsSync(below) ? fs.readdirSync(below).map((name) => `node_modules/${name}`) : [];
  return ['.', 'share/doc/node', 'share/doc/nodejs', ...nested]
    .map((folder) => path.join(prefix, folder, 'LICENSE'))
    .filter((file) => fs.existsSync(file))
    .map((file) => read(file))
    .find((text) => text.startsWith('Node.js is licensed'));
}

export function joinNotices(notices) {
  const joined = notices.map((notice) => notice.trimEnd()).join(`\n\n${'-'.repeat(80)}\n\n`);
  return `${joined.replaceAll('\r\n', '\n')}\n`;
}

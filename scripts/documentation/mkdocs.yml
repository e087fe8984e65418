# The site that scripts/site builds. Its navigation comes from Documentation/README.md, by site_hooks.py.
site_name: ByzSGD
docs_dir: ../../.build-site/pages
site_dir: ../../.build-site/html
hooks: [site_hooks.py]
watch: [., ../../Documentation, ../../README.md, ../../CHANGELOG.md, ../../.github, ../../topologies/README.md]
exclude_docs: |
  !/.github/
validation: {omitted_files: warn, absolute_links: warn, unrecognized_links: warn, anchors: warn}

theme:
  name: material
  # Fonts of the system. Others would need a network.
  font: false
  features: [navigation.tabs, navigation.tabs.sticky, toc.follow,
    navigation.footer, navigation.top, content.code.copy, search.highlight]
  palette:
    # Follows the system. Otherwise a browser keeps the colours of its first visit.
    - {media: "(prefers-color-scheme)"}
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
extra_css: [Documentation/site.css]
plugins:
  # Also splits at dots, so that `local_steps` finds `training.local_steps`. `byzsgd.train` stays one word.
  - search: {separator: '[\s\-,:=()]+|(?<!byzsgd)\.(?!\d)'}
  - offline
extra:
  # In place of the one that the plugin `offline` loads from the network. Its name has to contain "iframe-worker".
  polyfills: [iframe-worker.js]

markdown_extensions:
  - attr_list
  - md_in_html
  - sane_lists
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  # Gives headings the anchors that they have on code hosts.
  - toc: {permalink: true, slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}}

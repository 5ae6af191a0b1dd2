# Zensical's settings. Paths are relative to the folder in which docs/site.sh builds.
site_name: Rasputin
docs_dir: pages
site_dir: html
use_directory_urls: false
extra_css: [site.css]
plugins: [search, awesome-nav]
validation:
  invalid_links: true
  invalid_link_anchors: true
theme:
  # The theme's own fonts would come from another host.
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
markdown_extensions:
  - tables
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # Headings get the same anchors as in the repository, where alerts and programs link to them.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

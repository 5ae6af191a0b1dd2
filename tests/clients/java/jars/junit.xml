<?xml version="1.0" encoding="UTF-8"?>
<!-- JUnit with a launcher that needs no Maven. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>rasputin.tests</groupId>
    <artifactId>jars</artifactId>
    <version>1</version>
    <relativePath>pom.xml</relativePath>
  </parent>
  <artifactId>junit</artifactId>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.junit.platform</groupId>
      <artifactId>junit-platform-console-standalone</artifactId>
      <version>1.14.5</version>
    </dependency>
  </dependencies>
</project>
